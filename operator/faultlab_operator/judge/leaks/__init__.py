"""The check `noLeaks`: containers release the memory, file descriptors and threads that a fault cost."""
