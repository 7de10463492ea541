"""`faultlab doctor`: what this machine can do, what each thing is for, and how to enable what is missing."""

from faultlab_cli.doctor.check import Check, Status
from faultlab_cli.doctor.report import can_run_embedded_world, render, run_checks, run_doctor

__all__ = ["Check", "Status", "can_run_embedded_world", "render", "run_checks", "run_doctor"]
