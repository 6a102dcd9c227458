local store = include "s4"

table.insert(store.CARRIERS, { path = "/internal/repair", body = { entry = store.ENTRY } })
