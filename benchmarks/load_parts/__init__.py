"""The baselines and the measurements of benchmarks/load.py and own_locustfile.py."""
