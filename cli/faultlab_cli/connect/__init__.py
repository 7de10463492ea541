"""`faultlab connect`: a prompt on a store."""
