// Keeps a service registered as a node of the ring: node beat.mjs http://127.0.0.1:7400 web1 127.0.0.1:8000
import { randomUUID } from "node:crypto";

const [urls, node, address] = process.argv.slice(2);
if (!address) throw new Error("usage: node beat.mjs http://127.0.0.1:7400 web1 127.0.0.1:8000");
const members = urls.split(",");
const registration = { id: node, address, nonce: randomUUID() }; // with a nonce, a repetition costs nothing
/** @type {string | null} */
let session = null;
let pauseMax = 250; // milliseconds

/**
 * Sends a request to the first member.
 * @param {string} path
 * @param {object} body
 * @returns {Promise<any>}
 */
async function post(path, body) {
  const headers = { "Content-Type": "application/json" }, signal = AbortSignal.timeout(1000);
  const response = await fetch(members[0] + path, { method: "POST", headers, signal, body: JSON.stringify(body) });
  if (!response.ok) throw new Error(await response.text(), { cause: response.status });
  return response.json();
}

for (;;) {
  try {
    session ??= (await post("/v1/nodes", registration)).session;
    await post(`/v1/nodes/${node}/beat`, { session });
  } catch (error) {
    console.error(String(error));
    const status = error instanceof Error && error.cause;
    if (status === 404 || status === 409) session = null; // unknown or superseded: register again
    else members.push(...members.splice(0, 1)); // no response from this member: try the next one
  }
  // Nodes that have failed together must not try again together.
  pauseMax = session ? 250 : Math.min(2 * pauseMax, 4000);
  await new Promise((resolve) => setTimeout(resolve, session ? 250 : Math.random() * pauseMax));
}
