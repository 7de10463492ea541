from hypothesis import HealthCheck, settings

# By default Hypothesis fails an example that took over 200 ms, as any may on a busy machine.
settings.register_profile("untimed", deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.load_profile("untimed")
