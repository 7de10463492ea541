"""Renders a comparison without the command line."""

from faultlab_operator.report.comparison import DEFAULT_LABELS, JudgedRun, render_runs


def render_comparison(before: JudgedRun, after: JudgedRun) -> str:
    """Renders the page that compares two runs, with default labels for those that have none."""
    labelled = zip((before, after), DEFAULT_LABELS, strict=True)
    return render_runs([judged._replace(label=judged.label or label) for judged, label in labelled])
