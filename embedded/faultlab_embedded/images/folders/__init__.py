"""Images that are built from a folder of Python code.

The `registry` maps names to folders. `recipe` interprets a folder's `dockerfile`, and the `commands` of its
RUN lines, without executing anything: the result is a `stage` with `files` and pip `installs`, to which
`projects` also reduces uv and Poetry. `builder` puts those files and their `packages` into the cache.

A package must never come from a different index than in a real build, because a stranger may own its name
there. `indexes` reads the settings that choose an index, and `index_hints` detects the settings that cannot
be interpreted.
"""
