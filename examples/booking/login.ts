// A login service, in place of your own. The first login with a name creates its account.
//
//   node login.js HOST:PORT
import { randomUUID, scryptSync, timingSafeEqual } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { type IncomingMessage, type ServerResponse, createServer } from "node:http";
import { json } from "node:stream/consumers";

const SESSION_SECONDS = 3600;
const COOKIE = "HttpOnly; Secure; SameSite=Strict";

const accounts = new Map<string, { salt: string; hash: string }>(existsSync("accounts.json") ? JSON.parse(readFileSync("accounts.json", "utf8")) : []);
const sessions = new Map<string, string>(); // the visitor of each token

function checkPassword(name: string, password: string): boolean {
  const account = accounts.get(name), salt = account?.salt ?? randomUUID(), hash = scryptSync(password, salt, 32);
  if (account) return timingSafeEqual(hash, Buffer.from(account.hash, "hex"));
  accounts.set(name, { salt, hash: hash.toString("hex") });
  writeFileSync("accounts.json", JSON.stringify([...accounts]), { mode: 0o600 });
  return true;
}

async function serve(request: IncomingMessage, response: ServerResponse) {
  const token = /\bsession=([\w-]+)/.exec(request.headers.cookie ?? "")?.[1] ?? "", visitor = sessions.get(token);
  if (request.url === "/me") { // for the page, and for nginx
    if (visitor === undefined) return response.writeHead(401).end();
    // The body is a Buffer, because a string would make Node.js encode the header twice.
    return response.writeHead(200, { "X-Visitor": Buffer.from(visitor).toString("latin1"), "Cache-Control": "no-store" }).end(Buffer.from(visitor));
  }
  if (request.method !== "POST" || request.headers["sec-fetch-site"] === "cross-site") return response.writeHead(403).end();
  if (request.url === "/logout") {
    sessions.delete(token);
    return response.writeHead(204, { "Set-Cookie": `session=; Max-Age=0; ${COOKIE}` }).end();
  }
  const { name, password } = (await json(request)) as { name: unknown; password: string };
  // A header would lose spaces at the ends of a name.
  if (typeof name !== "string" || !/^[\p{L}\p{N}.@_-]{1,50}$/u.test(name) || !checkPassword(name, password)) return response.writeHead(401).end();
  const fresh = randomUUID();
  sessions.delete(token);
  sessions.set(fresh, name);
  setTimeout(() => sessions.delete(fresh), SESSION_SECONDS * 1000);
  return response.writeHead(204, { "Set-Cookie": `session=${fresh}; Max-Age=${SESSION_SECONDS}; ${COOKIE}` }).end();
}

const [host, port] = process.argv[2]!.split(":");
createServer((request, response) => serve(request, response).catch(() => response.writeHead(400).end())).listen(Number(port), host);
