-- Raft's invariants still apply. The workload's checker judges the database built on the log.

include "24"
