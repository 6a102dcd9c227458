-- The database whose files this stage saves. saved-data.lua describes the fields.

return {
  stage = "database-replication",
  title = "Database: replication",
  config = { nodes = { "n1", "n2", "n3" } },
  ends_in_crash = true,
}
