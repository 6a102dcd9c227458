// Keeps sealed segments in an S3 bucket, compressed.

import { promisify } from "node:util";
import zlib from "node:zlib";
import { AwsClient } from "aws4fetch";

const TIMEOUT_MS = 5000;
const gzip = promisify(zlib.gzip);
const gunzip = promisify(zlib.gunzip);

/** The request may succeed later. */
export class Unavailable extends Error {}

export class Archive {
  private readonly s3: AwsClient;
  private readonly bucketUrl: string;
  private hasBucket = false;

  constructor(url: string, bucket: string, accessKeyId: string, secretAccessKey: string) {
    this.bucketUrl = new URL(bucket, url).href;
    const region = "us-east-1";
    this.s3 = new AwsClient({ accessKeyId, secretAccessKey, service: "s3", region, retries: 1 });
  }

  async put(key: string, data: Buffer): Promise<void> {
    if (!this.hasBucket) {
      await this.request("HEAD", "").catch(() => this.request("PUT", ""));
      this.hasBucket = true;
    }
    await this.request("PUT", `/${key}`, new Uint8Array(await gzip(data, { level: 1 })));
  }

  async get(key: string): Promise<Buffer> {
    return gunzip(await this.request("GET", `/${key}`));
  }

  private async request(method: string, path: string, body?: BodyInit): Promise<ArrayBuffer> {
    const url = this.bucketUrl + path;
    try {
      const signal = AbortSignal.timeout(TIMEOUT_MS);
      const response = await this.s3.fetch(url, { method, body, signal });
      const data = await response.arrayBuffer();
      if (!response.ok) throw new Error(`status ${response.status}`);
      return data;
    } catch (error) {
      throw new Unavailable(`cannot ${method} ${url}: ${error}`);
    }
  }
}
