// An OpenID provider for a page at the given origins. Any password logs in. Each line of input makes it
// sign with a new key, as if it had been restarted with one.
//
//   node provider.mjs HOST:PORT ORIGIN...
import { generateKeyPairSync } from "node:crypto";
import { createServer } from "node:http";
import { createInterface } from "node:readline";
import Provider from "oidc-provider";
import { createMemoryAdapter } from "oidc-provider/lib/adapters/memory_adapter.js";

const [addr, ...origins] = process.argv.slice(2);
const adapter = createMemoryAdapter(); // which all instances share
const keys = [];
let serve;

function rotate() {
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  keys.unshift({ ...privateKey.export({ format: "jwk" }), kid: `key${keys.length + 1}` });
  const provider = new Provider(`http://${addr}`, {
    adapter,
    jwks: { keys },
    cookies: { keys: ["only for tests"] },
    clients: [
      { client_id: "page", token_endpoint_auth_method: "none", grant_types: ["authorization_code", "refresh_token"], redirect_uris: origins.map((origin) => `${origin}/callback`) },
    ],
    clientBasedCORS: () => true,
    findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub }) }),
    issueRefreshToken: () => true,
    rotateRefreshToken: false,
    ttl: { AccessToken: 12, IdToken: 3600, RefreshToken: 3600, Grant: 3600, Session: 3600, Interaction: 3600 },
    features: {
      resourceIndicators: {
        defaultResource: () => "urn:notes",
        useGrantedResource: () => true,
        getResourceServerInfo: () => ({ scope: "notes", audience: "notes", accessTokenFormat: "jwt" }),
      },
    },
  });
  provider.use(async (context, next) => {
    await next();
    context.set("Content-Security-Policy", "style-src 'unsafe-inline'"); // the login form would load a web font
  });
  serve = provider.callback();
}

console.info = console.warn = () => {}; // notices that this setup is not for production
rotate();
const [host, port] = addr.split(":");
createServer((request, response) => serve(request, response)).listen(Number(port), host, () => console.log("ready"));
createInterface(process.stdin).on("line", () => {
  rotate();
  console.log(keys[0].kid);
});
