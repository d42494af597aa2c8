// Usage: node everyday.js ADDRESS. The everyday work of npm's `consul`; see test_consul_clients.py.
const assert = require("node:assert/strict");
const { once } = require("node:events");
const Consul = require("consul");

const [host, port] = process.argv[2].split(":");
const client = new Consul({ host, port });

async function register(id) {
  await client.agent.service.register({ name: "web", id, port: 80, check: { ttl: "5m" } });
  await client.agent.check.pass(`service:${id}`);
}

// Returns a function that waits until a watch reports a number of passing instances.
function watchInstances() {
  const watch = client.watch({ method: client.health.service, options: { service: "web", passing: true } });
  let count;
  watch.on("change", (entries) => (count = entries.length));
  watch.on("error", (error) => console.log(`the watch retries: ${error.message}`));
  return async (wanted) => {
    while (count !== wanted) await new Promise((resolve) => watch.once("change", resolve));
  };
}

// The package has no semaphore, so this is Consul's recipe with two slots.
async function takeSlot(session) {
  assert(await client.kv.set({ key: `slots/${session}`, value: "", acquire: session }));
  const entries = await client.kv.get({ key: "slots/", recurse: true });
  const state = entries.find((entry) => entry.Key === "slots/.lock") ?? { Value: "[]", ModifyIndex: 0 };
  const holders = JSON.parse(state.Value).filter((id) => entries.some((entry) => entry.Session === id));
  const value = JSON.stringify([...holders, session]);
  return holders.length < 2 && client.kv.set({ key: "slots/.lock", value, cas: state.ModifyIndex });
}

function transact(Index, text) {
  const Value = btoa(text);
  return client.transaction.create([
    { KV: { Verb: "cas", Key: "a", Index, Value } },
    { KV: { Verb: "set", Key: "b", Value } },
  ]);
}

async function main() {
  const awaitInstances = watchInstances();
  await register("web-1");
  await awaitInstances(1);
  const newSession = async () => (await client.session.create({ ttl: "60s" })).ID;
  const [first, second, third] = await Promise.all([newSession(), newSession(), newSession()]);
  const lock = (options) => client.kv.set({ key: "lock", value: "", ...options });
  assert(await lock({ acquire: first }));
  assert((await takeSlot(first)) && (await takeSlot(second)));
  const index = (await transact(0, "before")).Results[0].KV.ModifyIndex;

  console.log("kill the leader");
  await once(process.stdin, "data");
  // Node removes closed connections from its pool only at the end of this turn of its event loop.
  await new Promise((resolve) => setTimeout(resolve, 100));

  assert.equal((await client.health.service({ service: "web", passing: true })).length, 1);
  await register("web-2");
  await awaitInstances(2);
  await client.agent.check.fail("service:web-1");
  await awaitInstances(1);
  await client.session.renew(first);
  assert(!(await lock({ acquire: second })));
  assert((await lock({ release: first })) && (await lock({ acquire: second })));
  assert.equal(await takeSlot(third), false);
  await client.session.destroy(first);
  assert(await takeSlot(third));
  await transact(index, "after");
  await assert.rejects(transact(index, "stale"), (error) => error.response.statusCode === 409);
  process.stdout.write("done\n", () => process.exit(0));
}

main();
