"""PodFault: pods are deleted or evicted, or their workloads are restarted."""

import math
from typing import Annotated, ClassVar, Final, Literal

import msgspec
from pydantic import Field

from faultlab.contract.replacement import Replacement
from faultlab.text import join_names
from faultlab_operator.common.workloads import abbreviate_names
from faultlab_operator.faults.resource import CHOSEN, FaultResource, TargetedSpec, TargetedStatus
from faultlab_operator.resources.base import Column, Model, Rule, Text, Time
from faultlab_operator.resources.duration import Duration, get_cel_pattern

MAX_PODS: Final = 256
"""The maximum number of pods that one fault replaces."""
MAX_SIBLINGS: Final = 1024
"""The maximum number of pods that an affected workload may have."""
MAX_LABELS: Final = 16

Name = Annotated[str, Field(max_length=253)]
LabelValue = Annotated[str, Field(max_length=63)]
Uid = Annotated[str, Field(max_length=64)]


class PodFaultSpec(TargetedSpec):
    """Which pods are removed, and how."""

    first: ClassVar[tuple[str, ...]] = ("selector", "target", "action", "gracePeriod")

    action: Literal["delete", "evict", "restart"] = Field(
        description="delete: as kubectl delete pod. evict: as kubectl drain, which respects "
        "PodDisruptionBudgets and tries again. restart: as kubectl rollout restart, which replaces all pods "
        "of the targets' Deployments, StatefulSets or DaemonSets."
    )
    grace_period: Duration | None = Field(
        default=None,
        description="For delete and evict: the time from SIGTERM to SIGKILL, rounded up to seconds; 0s "
        "removes the pod at once. When left out: the pod's terminationGracePeriodSeconds.",
    )
    duration: Duration = Field(
        description="How long successors may take to become Ready once an old pod is gone, and how long a "
        "refused eviction is tried again; more than 0s and at most 1h. The fault ends when they are Ready."
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        *TargetedSpec.rules,
        Rule(
            "!has(self.gracePeriod) || self.action != 'restart'",
            "a restart gives each pod its own grace period: leave gracePeriod out, or write action: delete",
        ),
        Rule(
            f"!has(self.gracePeriod) || !self.gracePeriod.matches('{get_cel_pattern()}') || "
            "duration(self.gracePeriod) <= duration('1h')",
            "gracePeriod must be at most 1h: write for example gracePeriod: 30s",
        ),
        Rule(
            "!has(self.target) || !self.target.follow",
            "a pod is removed once, so there is nothing to follow: leave follow out, and write repeat to "
            "choose again",
        ),
    )

    @property
    def grace_seconds(self) -> int | None:
        """The grace period rounded up to whole seconds, or None if the spec sets none."""
        return None if self.grace_period is None else math.ceil(self.grace_period.seconds)


class Workload(Model):
    """The controller of some targets, as it was before the fault."""

    kind: Name = Field(description="Its kind, such as Deployment.")
    name: Name = Field(description="Its name.")
    uid: Uid = Field(description="Its UID.")
    labels: dict[str, LabelValue] = Field(
        default_factory=dict, max_length=MAX_LABELS, description="Labels that all of its pods have."
    )
    pods: list[Uid] = Field(
        default_factory=list, max_length=MAX_SIBLINGS, description="Its pods. Any other is a successor."
    )
    replicas: int = Field(default=0, description="How many of them had not ended or begun to.")
    last_restart: str | None = Field(
        default=None, max_length=253, description="For restart: the earlier value of restartedAt."
    )

    @property
    def display_name(self) -> str:
        """The workload's kind and name, such as `Deployment web`."""
        return f"{self.kind} {self.name}"


class OldPod(Model):
    """A pod that the fault is to remove."""

    name: Name = Field(description="The pod's name.")
    uid: Uid = Field(description="Its UID; a successor may have the same name.")
    workload: Name = Field(description="The name of its workload.")
    workload_uid: Uid = Field(description="The UID of its workload.")
    removed_at: Time | None = Field(default=None, description="When it began to terminate.")
    grace_ends_at: Time | None = Field(default=None, description="When its termination grace period ends.")
    gone_at: Time | None = Field(default=None, description="When the operator saw that it was gone.")
    refused_at: Time | None = Field(default=None, description="When a budget first refused its eviction.")
    budget: Name | None = Field(default=None, description="The PodDisruptionBudget that refused.")

    @property
    def protected(self) -> bool:
        """Whether a disruption budget has prevented the pod's eviction so far."""
        return self.refused_at is not None and self.removed_at is None


class Successor(Model):
    """A pod that an affected workload made after the fault began."""

    name: Name = Field(description="The pod's name.")
    uid: Uid = Field(description="The pod's UID.")
    workload: Name = Field(description="The name of its workload.")
    workload_uid: Uid = Field(description="The UID of its workload.")
    seen_at: Time = Field(description="When the operator first saw it.")
    ready_at: Time | None = Field(default=None, description="Since when it has been Ready.")
    restarts: int = Field(default=0, description="Of its containers.")
    reason: Name | None = Field(default=None, description="Why it is not Ready, such as CrashLoopBackOff.")


class Unready(Model):
    """A workload that lacked Ready pods when the time was over."""

    workload: Name = Field(description="The workload's name.")
    pod: Name | None = Field(default=None, description="A successor that is not Ready, if there is one.")
    reason: Name | None = Field(default=None, description="Why that pod is not Ready.")


class PodFaultStatus(TargetedStatus):
    """The old pods, their successors and the fault's progress."""

    workloads: list[Workload] = Field(
        default_factory=list, max_length=MAX_PODS, description="The controllers of the targets."
    )
    pods: list[OldPod] = Field(
        default_factory=list, max_length=MAX_PODS, description="For restart: all pods of the workloads."
    )
    successors: list[Successor] = Field(
        default_factory=list, max_length=MAX_PODS, description="The pods that replace the old ones."
    )
    unready: list[Unready] = Field(
        default_factory=list, max_length=MAX_PODS, description="The workloads that did not recover in time."
    )
    restarted: list[Text] = Field(
        default_factory=list, max_length=MAX_PODS, description="For restart: the workloads, in words."
    )

    @property
    def shown(self) -> str:
        """The restarted workloads, or else the target pods, as a short text for messages."""
        return join_names(abbreviate_names(self.restarted)) if self.restarted else super().shown

    @property
    def replacement(self) -> Replacement:
        """The removed pods and their successors, in the form that a run records."""
        replicas = {workload.uid: workload.replicas for workload in self.workloads}
        removed = [pod for pod in self.pods if pod.removed_at]
        record = {
            "removed": [{**pod.wire(), "replicas": replicas[pod.workload_uid]} for pod in removed],
            "successors": [pod.wire() for pod in self.successors],
            "refused": [pod.wire() for pod in self.pods if pod.refused_at],
            "unready": [workload.wire() for workload in self.unready],
        }
        return msgspec.convert(record, Replacement)


class PodFault(FaultResource):
    """Pods are deleted or evicted, or their workloads are restarted."""

    kind_name: ClassVar[str] = "PodFault"
    plural: ClassVar[str] = "podfaults"
    short_names: ClassVar[tuple[str, ...]] = ("pfault",)
    columns: ClassVar[tuple[Column, ...]] = (
        Column("Action", ".spec.action"),
        CHOSEN,
        *FaultResource.columns,
    )

    spec: PodFaultSpec
    status: PodFaultStatus = Field(default_factory=PodFaultStatus)
