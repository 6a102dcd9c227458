// The keys that this server stores.

import { notFound, type Operation, type Reply, success } from "./base.ts";
import { DurableMap } from "./disk.ts";

export class Shard {
  readonly values = new DurableMap<unknown>("shard");

  async execute({ method, key, value }: Operation): Promise<Reply> {
    if (method === "PUT") {
      this.values.set(key, value);
      return success({ success: true, key, value });
    }
    if (!this.values.items.has(key)) return notFound(key);
    if (method === "DELETE") {
      this.values.delete(key);
      return success({ success: true, key });
    }
    return success({ key, value: this.values.items.get(key) });
  }
}
