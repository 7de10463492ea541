"""The clock-shift injector.

Time namespaces have no wall clock, and a preloaded library needs a restart and does not reach Go. So a tracer
makes the clock functions in the vDSO jump to `trampoline.c`, which checks a deadline that each renewal
rewrites. Times from system calls, file timestamps and the kernel's timers are not shifted.
"""
