apiVersion: v2
name: faultlab
description: A chaos lab for distributed systems; apply a scenario, watch it fail over, read the verdict.
type: application
# `make generate` writes the package's version into both: one image holds all the programs.
version: 0.7.0
appVersion: 0.7.0
# Server-side defaults and CEL rules of the CRDs, and Pod Security levels.
kubeVersion: ">=1.29.0-0"
keywords: [chaos-engineering, raft, linearizability, jepsen]
