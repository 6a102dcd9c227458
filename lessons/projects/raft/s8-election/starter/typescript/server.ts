// Assembles and starts one node.

import { serve } from "./api.ts";
import { Election } from "./election.ts";

serve(new Election());
