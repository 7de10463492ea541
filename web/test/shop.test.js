import assert from "node:assert/strict";
import { test } from "node:test";
import { areLinked, getName, layOutTiers } from "../node_modules/.tried/systems/shop.js";

const shop = (...roles) => roles.map((place, index) => ({ name: `${place}-${index}`, place }));
const links = (members) =>
  members.flatMap((a, index) => members.slice(index + 1).filter((b) => areLinked(members, a, b)).map((b) => `${a.place} ${b.place}`));

test("services reach their own database, and each other only through broker or coordinator", () => {
  assert.deepEqual(links(shop("orders", "payments", "coordinator", "orders-db")),
    ["orders coordinator", "orders orders-db", "payments coordinator"]);
  assert.deepEqual(links(shop("orders", "coordinator", "projector", "broker")),
    ["orders projector", "orders broker", "coordinator broker", "projector broker"]);
});

test("a database is centred below its workers", () => {
  const [first, second, , database] = layOutTiers(shop("orders", "orders", "payments", "orders-db"), 1, 800).members;
  assert.equal(database.x, (first.x + second.x) / 2);
  assert.ok(database.y > first.y);
});

test("on a narrow screen only workers that share a role keep their numbers", () => {
  const system = { name: "shop", members: shop("orders", "orders", "payments", "payments-db") };
  const names = (width) => system.members.map((member) => getName(system, member, width));
  assert.deepEqual(names(390), ["orders-0", "orders-1", "payments", "database"]);
  assert.deepEqual(names(900), ["orders-0", "orders-1", "payments-2", "payments-db-3"]);
});
