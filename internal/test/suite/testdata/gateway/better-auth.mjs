// Serves Better Auth with the defaults of its JWT plugin, and signs a user up. It prints her id, a token
// from before she has verified her address, and one from afterwards.
//
//   node better-auth.mjs URL
import { once } from "node:events";
import { createServer } from "node:http";
import { betterAuth } from "better-auth";
import { memoryAdapter } from "better-auth/adapters/memory";
import { toNodeHandler } from "better-auth/node";
import { jwt } from "better-auth/plugins/jwt";

const baseURL = process.argv[2];
let mailedToken;
const auth = betterAuth({
  baseURL,
  secret: crypto.randomUUID(),
  database: memoryAdapter({ user: [], session: [], account: [], verification: [], jwks: [] }),
  emailAndPassword: { enabled: true },
  emailVerification: { sendOnSignUp: true, sendVerificationEmail: async ({ token }) => void (mailedToken = token) },
  plugins: [jwt()],
  telemetry: { enabled: false },
  logger: { level: "error" },
});
const { hostname, port } = new URL(baseURL);
await once(createServer(toNodeHandler(auth)).listen(Number(port), hostname), "listening");

const body = { name: "Ann", email: "ann@example.com", password: "only for tests" };
const { headers, response } = await auth.api.signUpEmail({ body, returnHeaders: true });
const [cookie] = headers.get("set-cookie").split(";");

async function printToken() {
  const response = await fetch(`${baseURL}/api/auth/token`, { headers: { cookie } });
  console.log((await response.json()).token);
}

console.log(response.user.id);
await printToken();
await auth.api.verifyEmail({ query: { token: mailedToken } });
await printToken();
