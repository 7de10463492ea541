// Each request queues a job in Redis, and waits until this pod's worker has taken it.
// The worker blocks without a timeout, so it never notices a peer that is gone. FIXED=1 adds the timeouts.
const Redis = require("ioredis");

const fixed = Boolean(process.env.FIXED);
const connect = () => new Redis({ host: "redis", ...(fixed && { socketTimeout: 3000 }) }).on("error", console.error);
const [producer, worker] = [connect(), connect()];
const queue = `jobs:${crypto.randomUUID()}`;
const waiting = new Map();

function answer(job, status) {
  waiting.get(job)?.writeHead(status).end();
  waiting.delete(job);
}

async function work() {
  for (;;) {
    const taken = await worker.brpop(queue, fixed ? 1 : 0).catch(console.error);
    if (taken) answer(taken[1], 200);
  }
}

const server = require("http").createServer((request, response) => {
  if (request.url === "/health") return response.end("ok");
  const job = crypto.randomUUID();
  waiting.set(job, response);
  setTimeout(answer, 1000, job, 503);
  producer.lpush(queue, job).catch(console.error);
}).listen(8000);
process.on("SIGTERM", () => server.close(() => process.exit(0)));
work();
