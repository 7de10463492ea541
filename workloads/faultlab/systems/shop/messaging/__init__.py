"""Events and commands between services: who gets which, and how they are published and consumed."""
