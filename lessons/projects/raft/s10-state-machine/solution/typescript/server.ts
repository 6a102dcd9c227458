// Assembles and starts one node.

import { serve } from "./api.ts";
import { Database } from "./database.ts";
import { kvRoutes } from "./kv_routes.ts";
import { Replication } from "./replication.ts";

const node = new Replication();
serve(node, kvRoutes(node, new Database(node)));
