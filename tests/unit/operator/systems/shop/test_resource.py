"""An OrderProcessing's pods, and the customers of its load."""

import msgspec
import pytest

from faultlab.contract.group import GroupConfig
from faultlab.contract.load import Keys, Mix
from faultlab.load.mixture import WorkloadMix
from faultlab.load.workloads.contract import Keyspace
from faultlab.load.workloads.customers import Customers
from faultlab.runtime.hosted.settings import check_config
from faultlab.systems.shop.system import SYSTEM
from faultlab_operator.children.group import build_group_children
from faultlab_operator.systems.shop.plan import ROLES, build_plan
from faultlab_operator.systems.shop.resource import OrderProcessing

OPTIONAL = {"coordinator", "projector", "broker"}


def children(**spec):
    metadata = {"name": "shop", "namespace": "lab", "uid": "u"}
    shop = OrderProcessing.parse({"kind": "OrderProcessing", "metadata": metadata, "spec": spec})
    files, _, *sets, _ = build_group_children(shop, build_plan(shop.spec), "lab:1")
    return files["data"], {
        stateful_set["metadata"]["name"][5:]: stateful_set["spec"]["template"] for stateful_set in sets
    }


@pytest.mark.parametrize(
    ("spec", "roles"),
    [
        ({}, {"coordinator", "broker"}),
        ({"transactions": "none"}, {"coordinator"}),
        ({"coordination": "choreography", "readModel": {}}, {"projector", "broker"}),
    ],
)
def test_only_the_needed_roles_run_and_members_accept_their_configuration(spec, roles):
    files, templates = children(**spec)
    assert templates.keys() == set(ROLES) - OPTIONAL | roles
    config = msgspec.json.decode(files["config.json"], type=GroupConfig)
    assert check_config(SYSTEM, config, "shop-orders-0").role == "orders"


def test_concurrency_reaches_the_members():
    def settings(**spec):
        return msgspec.json.decode(children(**spec)[0]["config.json"], type=GroupConfig).settings

    assert settings(consumers={"concurrency": 1})["concurrency"] == 1


def test_a_new_projection_replaces_only_the_projectors():
    _, before = children(readModel={"projection": "ignoresCancellations"})
    _, after = children(readModel={})
    assert [role for role in before if before[role] != after[role]] == ["projector"]


def test_a_server_has_a_port_of_the_service_and_its_files_but_not_the_members_key():
    pod = children()[1]["orders-db"]["spec"]
    assert [port["name"] for port in pod["containers"][0]["ports"]] == ["client"]
    assert {volume["name"] for volume in pod["volumes"]} == {"config", "tmp"}


class Replying:
    def __init__(self, reply):
        self.reply, self.sent = reply, None

    def request(self, command, _timeout_s):
        self.sent = command
        return self.reply


@pytest.mark.parametrize(("hot_items", "ordered"), [(None, 9), (9, 9), (2, 2)])
def test_customers_order_only_the_hot_items(hot_items, ordered):
    mixture = WorkloadMix(Mix(read=0, write=0, order=1), Keys(hot_items=hot_items), seed=1, worker=0)
    assert len({mixture.draw().value["item"] for _ in range(200)}) == ordered


def test_a_customer_cancels_and_looks_for_only_what_the_shop_accepted():
    customers = Customers(Keyspace(1, worker=0, prefix="p-"))
    for reply in (b"rejected", b"pending"):
        placed = customers.draw("cancel", 0)
        assert placed.f == "order"
        customers.perform(Replying(reply), placed, 1)
    shop = Replying(b'{"p-o0-2": "reserved"}')
    customers.perform(shop, customers.draw("read", 0), 1)
    assert shop.sent == ("ORDERS", "p-c0", "p-o0-2")
    assert customers.draw("read", 0).value == []
    assert customers.draw("cancel", 0).value == {"order": "p-o0-2"}
    customers.perform(shop, customers.list_final_reads()[0], 1)
    assert shop.sent == ("AUDIT", "p-c0")
