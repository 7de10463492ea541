"""`python -m faultlab_operator.scenario.judge DIR`: the released name of `faultlab_operator.judge_run`."""

import runpy

if __name__ == "__main__":
    runpy.run_module("faultlab_operator.judge_run", run_name="__main__")
