"""The lab's own image, and when nodes may pull an image.

The project publishes nothing under the default name, which resolves to Docker Hub. Whoever owns that name
there could run code in every lab that pulled it, so nodes only use a copy that was loaded into them.
"""

import re
from dataclasses import dataclass
from typing import Final

from faultlab import __version__

DEFAULT_IMAGE: Final = f"faultlab/faultlab:{__version__}"

# The chart's "faultlab.unpublished" matches the same repositories.
_UNPUBLISHED: Final = re.compile(
    r"((docker\.io|index\.docker\.io|registry-1\.docker\.io|registry\.hub\.docker\.com)(:443)?/)?"
    r"faultlab/faultlab([:@].*)?",
    re.IGNORECASE,
)


@dataclass(frozen=True, slots=True)
class PullPolicies:
    """Chooses the `imagePullPolicy` of containers that run the lab's programs."""

    lab_image: str = DEFAULT_IMAGE
    configured: str = ""
    """The administrator's choice for `lab_image`; empty if there is none."""

    def for_image(self, image: str) -> str:
        """Returns the image's pull policy.

        The configured policy applies to `lab_image`. If that is in the default repository, the policy applies
        to all tags there. Otherwise images of the default repository get Never, and all others IfNotPresent.
        """
        if not _UNPUBLISHED.fullmatch(image):
            return self.configured if self.configured and image == self.lab_image else "IfNotPresent"
        return self.configured if self.configured and _UNPUBLISHED.fullmatch(self.lab_image) else "Never"


DEFAULT_PULLS: Final = PullPolicies()
