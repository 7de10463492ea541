"""What each system adds to a lesson on real servers: `TEACHING`, in the module of its name."""
