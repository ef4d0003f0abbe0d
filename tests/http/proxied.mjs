// Uses the web UI through nginx, which alternates between two daemons. See proxied.rs.

import assert from "node:assert/strict";
import { createRequire } from "node:module";

const { PUBLIC_URL, TOKEN, TOOLS } = process.env;
const { chromium } = createRequire(`${TOOLS}/`)("playwright-core");

const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium",
  args: ["--no-proxy-server", `--host-resolver-rules=MAP ${new URL(PUBLIC_URL).hostname} 127.0.0.1, MAP * ~NOTFOUND`],
});
const context = await browser.newContext({ ignoreHTTPSErrors: true });
context.setDefaultTimeout(30_000);

const problems = new Set();
const checkUrl = (url, source) => url.startsWith(`${PUBLIC_URL}/`) || problems.add(`${source} leaves the prefix: ${url}`);
context.on("request", request => checkUrl(request.url(), "a request"));
context.on("response", response => {
  if (response.status() >= 400 && !response.url().endsWith("/unknown")) problems.add(`${response.status()}: ${response.url()}`);
});
context.on("weberror", error => problems.add(`${error.error()}`));

const checkLinks = async page => {
  const urls = await page.evaluate(() =>
    [...document.querySelectorAll("[href], [src], [action], [data-live], input[name=back]")].map(element => {
      const name = ["href", "src", "action", "data-live", "value"].find(name => element.hasAttribute(name));
      return new URL(element.getAttribute(name), location.href).href;
    }),
  );
  assert.ok(urls.length >= 4, `${page.url()} has only ${urls}`);
  for (const url of urls) checkUrl(url, `a link on ${page.url()}`);
};

try {
  const page = await context.newPage();
  await page.goto(`${PUBLIC_URL}/jobs/a%2Fb`);
  await checkLinks(page);
  await page.getByLabel("Token").fill(TOKEN);
  await page.getByRole("button", { name: "Sign in" }).click();
  await page.waitForURL(`${PUBLIC_URL}/jobs/a%2Fb`);
  await page.getByRole("button", { name: "Sign out" }).waitFor();
  const [cookie] = await context.cookies();
  assert.deepEqual([cookie.path, cookie.secure, cookie.httpOnly], [new URL(PUBLIC_URL).pathname, true, true]);

  // The error page has no live updates, so no other request comes between these and each daemon serves one.
  await page.goto(`${PUBLIC_URL}/unknown`);
  await checkLinks(page);
  const servedBy = new Set();
  for (let tries = 0; tries < 10 && servedBy.size < 2; tries++) {
    const html = await page.evaluate(async url => (await fetch(url)).text(), `${PUBLIC_URL}/runs`);
    assert.match(html, /Sign out/);
    servedBy.add(html.match(/ on (web-\d)</)[1]);
  }
  assert.equal(servedBy.size, 2);

  // This page learns of the run only through the event stream, which nginx must not buffer.
  const watcher = await context.newPage();
  await watcher.goto(`${PUBLIC_URL}/runs`);
  await watcher.locator("#live", { hasText: "Live" }).waitFor();

  await page.goto(`${PUBLIC_URL}/jobs/a%2Fb`);
  await page.locator("summary", { hasText: "Run now" }).click();
  await page.getByRole("button", { name: "Run now" }).click();
  await page.locator("#note", { hasText: "Requested a run of a/b" }).waitFor();
  const run = await watcher.locator("#runs a:has([data-state=failed])").first().getAttribute("href");
  await watcher.close();

  const pages = ["/", "/runs", "/jobs/a%2Fb", `/runs/${run.split("/").pop()}`, "/timeline?since=15m"];
  for (const path of pages) {
    await page.goto(PUBLIC_URL + path);
    await page.getByRole("button", { name: "Sign out" }).waitFor();
    await checkLinks(page);
  }

  await page.getByRole("button", { name: "Sign out" }).click();
  await page.getByLabel("Token").waitFor();
  assert.deepEqual(await context.cookies(), []);
  assert.deepEqual([...problems], []);
} catch (error) {
  console.error(`${error.stack}\n${[...problems].join("\n")}`);
  process.exitCode = 1;
} finally {
  await browser.close();
}
