"""The pytest plugin: the fixtures `faultlab` and `kubernetes_world`. Every pytest run imports this file."""
