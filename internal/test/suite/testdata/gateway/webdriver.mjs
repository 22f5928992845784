// Controls a browser for a Go test: node webdriver.mjs DRIVER_URL CAPABILITIES.
// Each line of input is a command in JSON, and is answered with one line: {value} or {error, ended}.
import { createInterface } from "node:readline";
import { argv, stdin, stdout } from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { Capabilities, Key, WebDriver, error } from "selenium-webdriver";
import { Executor, HttpClient } from "selenium-webdriver/http/index.js";

// A Builder could run Selenium Manager, which downloads drivers and sends statistics.
const driver = WebDriver.createSession(new Executor(new HttpClient(argv[2])), new Capabilities(JSON.parse(argv[3])));
let current = await driver.getWindowHandle();
let unused = true; // the browser's first window

// The timeout for loading a page is short, in case a driver misses the event. The test has its own deadline.
function ignoreTimeout(e) {
  if (!(e instanceof error.TimeoutError)) throw e;
}

// Waits until the current page has loaded, and returns its URL.
async function loadedUrl() {
  for (;;) {
    const url = await driver.getCurrentUrl().catch(ignoreTimeout);
    if (url !== undefined) return url;
  }
}

const commands = {
  async version() {
    return (await driver.getCapabilities()).getBrowserVersion();
  },
  async open({ kind }) {
    if (!unused) await driver.switchTo().newWindow(kind);
    unused = false;
    current = await driver.getWindowHandle();
    return current;
  },
  async navigate({ url }) {
    await driver.get(url).catch(ignoreTimeout);
    await loadedUrl();
  },
  // WebKit's driver may never respond to a script that is sent during a navigation, so this waits for the next page.
  async leave({ expression }) {
    const before = await loadedUrl();
    await driver.executeScript(expression);
    while ((await loadedUrl()) === before) await sleep(20);
  },
  async escape() {
    await driver.actions().sendKeys(Key.ESCAPE).perform();
  },
  async type({ text }) {
    await driver.actions().sendKeys(text).perform();
  },
  async evaluate({ expression }) {
    return driver.executeScript(`return (${expression})`);
  },
};

async function run(command) {
  if (command.tab && command.tab !== current) {
    await driver.switchTo().window(command.tab);
    current = command.tab;
  }
  return commands[command.op](command);
}

for await (const line of createInterface({ input: stdin })) {
  const response = await run(JSON.parse(line)).then(
    (value) => ({ value }),
    (e) => ({ error: String(e), ended: e instanceof error.NoSuchSessionError }),
  );
  stdout.write(JSON.stringify(response) + "\n");
}
