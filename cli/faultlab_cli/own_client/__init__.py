"""`faultlab client`: a first client for a store of your own, and trying one."""
