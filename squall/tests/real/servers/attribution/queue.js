// A handler that finds the queue idle drains it, and so makes the calls of other requests too.

const http = require("node:http");
const net = require("node:net");

const jobs = [];
let isWorking = false;

function call(path) {
  return new Promise((resolve) => {
    const link = net.connect(8000, process.argv[2], () => {
      link.write(`GET ${path} HTTP/1.1\r\nConnection: close\r\n\r\n`);
    });
    link.once("data", (reply) => resolve(reply.toString()));
  });
}

async function work() {
  isWorking = true;
  for (let job = jobs.shift(); job; job = jobs.shift()) {
    await call(job.path);
    await call(job.path);
    job.done();
  }
  isWorking = false;
}

http
  .createServer(async (request, response) => {
    const finished = new Promise((done) => jobs.push({ path: request.url, done }));
    if (!isWorking) await work();
    await finished;
    response.end("{}");
  })
  .listen(8000);
