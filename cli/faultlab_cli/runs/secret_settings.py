"""Takes the secrets out of `--set` values, before a run or a search records them."""

import contextlib
from collections.abc import Sequence

from faultlab.masking.manifests import ManifestSecrets, mask_manifest
from faultlab.masking.masker import mask_text
from faultlab_kube.errors import InputError
from faultlab_kube.parsing import parse_value
from faultlab_operator.overrides import Document, apply_overrides


def mask_settings(settings: Sequence[str], applied: Document, placeholder: str) -> list[str]:
    """Returns the settings with the placeholder for each value that has a secret.

    `applied` is the scenario with the settings, since only that shows what a path such as `env.0.value` leads
    to.
    """
    if not settings:
        return []
    secrets = ManifestSecrets(applied)
    result = []
    for setting in settings:
        path, _, text = setting.partition("=")
        fragment: object = text
        with contextlib.suppress(InputError):
            fragment = parse_value(text, path)
        for name in reversed(path.split(".")):
            fragment = {name: fragment}
        has_secret = mask_manifest(fragment) != fragment or mask_text(setting, "prose") != setting
        with contextlib.suppress(InputError):  # A later setting has removed the field.
            masked = secrets.mask(apply_overrides(applied, [setting]))
            has_secret |= apply_overrides(masked, [setting]) != masked
        result.append(f"{path}={placeholder}" if has_secret else setting)
    return result
