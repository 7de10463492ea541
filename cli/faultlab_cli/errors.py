"""Errors that the command line reports without a traceback."""


class CliError(Exception):
    """An error whose message is printed for the user. The command then exits with `code`.

    The message may quote the user's input, so secrets in it are masked.
    """

    def __init__(self, message: str, code: int = 2) -> None:
        from faultlab.masking.masker import mask_text  # Deferred to keep start-up fast.

        super().__init__(mask_text(message, "prose"))
        self.code = code
