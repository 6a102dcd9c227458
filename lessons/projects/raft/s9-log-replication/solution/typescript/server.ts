// Assembles and starts one node.

import { serve } from "./api.ts";
import { kvRoutes } from "./kv_routes.ts";
import { LogStore } from "./log_store.ts";
import { Replication } from "./replication.ts";

const node = new Replication();
serve(node, kvRoutes(node, new LogStore(node)));
