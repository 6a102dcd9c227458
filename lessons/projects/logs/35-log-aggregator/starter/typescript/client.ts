// The agent's connection to the collector.

import http from "node:http";
import { text } from "node:stream/consumers";
import type { Batch, Position } from "./batch.ts";

const TIMEOUT_MS = 3000;

export class Client {
  private readonly url: string;
  private readonly host: string;

  constructor(address: string, host: string) {
    this.url = `http://${address}/batch`;
    this.host = host;
  }

  /**
   * Sends the batch once, and returns the collector's position for this host.
   * Throws on any failure. The batch may have been stored nevertheless.
   */
  async send(batch: Batch): Promise<Position | null> {
    // node:http needs much less memory than fetch, and the agent shares its host.
    const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
      const headers = { "Content-Type": "application/json" };
      const request = http.request(this.url, { method: "POST", headers, timeout: TIMEOUT_MS });
      request.on("response", resolve).on("error", reject);
      request.on("timeout", () => request.destroy(new Error("no response from the collector")));
      request.end(JSON.stringify({ host: this.host, ...batch }));
    });
    const body = await text(response);
    if (response.statusCode !== 200) {
      throw new Error(`status ${response.statusCode} from the collector: ${body.slice(0, 200)}`);
    }
    return JSON.parse(body).position;
  }
}
