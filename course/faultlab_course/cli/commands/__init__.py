"""The arguments and help of `learn`, `sandbox`, `exercise` and `test`."""
