/** The pictures, by the name in a system's document (`Drawing.picture`). Their styles are listed in `table.css`. */

import { byzantine } from "./byzantine.ts";
import { leaderless } from "./leaderless.ts";
import { locks } from "./locks.ts";
import type { Picture } from "./picture.ts";
import { postgres } from "./postgres.ts";
import { sharding } from "./sharding.ts";
import { shop } from "./shop.ts";

export const PICTURES: Readonly<Record<string, Picture<unknown>>> = {
  byzantine,
  leaderless,
  locks,
  postgres,
  sharding,
  shop,
};
