-- The invariants of elections and logs also hold across restarts, so they check persistence too.

local settings = include "23"
settings.has_snapshots = true
