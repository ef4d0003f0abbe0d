// Uses the pages of a daemon as a person does. Ends with an error, and says which step it was, if one is not as it should be.

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";

const { ADDRESS, TOKEN, TOOLS, PICTURES, HOSTILE, LET_GO } = process.env;
const installed = createRequire(`${TOOLS}/`);
const { chromium } = installed("playwright-core");
const axe = installed("axe-core").source;

const home = `http://${ADDRESS}`;
const complaints = [];
mkdirSync(PICTURES, { recursive: true });

let doing = "start the browser";
const step = async (name, act) => {
  doing = name;
  await act();
};

// Everything that the browser says against a page is a fault of it.
const watched = async context => {
  const page = await context.newPage();
  page.on("console", said => said.type() === "error" && complaints.push(`${doing}: ${said.text()}`));
  page.on("pageerror", error => complaints.push(`${doing}: ${error}`));
  return page;
};

const browser = await chromium.launch({ executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium" });
// Without a GPU, the endless animation of a running job would take much of the test's CPU time.
const context = await browser.newContext({ viewport: { width: 1280, height: 900 }, reducedMotion: "reduce" });
context.setDefaultTimeout(30_000);
const page = await watched(context);
const hostile = { hasText: HOSTILE };
const note = text => page.locator("#note", { hasText: text }).waitFor();

// A live update can replace an element every second, and a click takes longer than that on a busy machine. This holds
// the updates back until the page is left or `resumeUpdates` is called.
const clickBetweenUpdates = async target => {
  await target.waitFor();
  await target.page().evaluate(() => {
    const resumed = new Promise(resolve => (window.resumeUpdates = resolve));
    const fetchNow = window.fetch;
    window.fetch = (...request) => resumed.then(() => fetchNow(...request));
  });
  await target.click();
};
const unfold = async summary => {
  await clickBetweenUpdates(summary);
  await summary.page().evaluate(() => window.resumeUpdates());
};

// Opens what is folded away, fills it in, and sends it.
const act = async (within, name, button, fields = {}) => {
  const folded = within.locator("details.act", { has: within.page().locator("summary", { hasText: name }) });
  await unfold(folded.locator("summary"));
  for (const [field, value] of Object.entries(fields)) await folded.locator(`[name="${field}"]`).fill(value);
  await folded.getByRole("button", { name: button }).click();
};

try {
  await step("sign in", async () => {
    await page.goto(home);
    await page.getByLabel("Your name").fill("Ada");
    await page.getByLabel("Token").fill(TOKEN);
    await page.getByRole("button", { name: "Sign in" }).click();
    await page.locator("#jobs").waitFor();
  });

  const watcher = await watched(context);
  await step("watch the overview", async () => {
    await watcher.goto(home);
    await watcher.locator("#live", { hasText: "Live" }).waitFor();
    await watcher.evaluate(() => (window.isTheSame = true));
    await unfold(watcher.locator("#more-problems summary"));
  });

  const painter = await watched(context);
  await step("see coloured output arrive", async () => {
    await painter.goto(`${home}/jobs/paint`);
    await act(painter.locator("#job"), "Run now", "Run now");
    await watcher.locator("#running .ansi-green", { hasText: "🦀 ok" }).waitFor();
    await painter.goto(home + (await watcher.locator("#running li", { hasText: "paint" }).locator("a").first().getAttribute("href")));
    await painter.locator("pre.output > span > .ansi-green", { hasText: /^🦀 ok$/ }).waitFor();
  });

  await step("run a job by its page", async () => {
    await clickBetweenUpdates(page.locator("#job-list").getByRole("link", { name: HOSTILE, exact: true }));
    await page.locator("h1", hostile).waitFor();
    await act(page.locator("#job"), "Run now", "Run now", { reason: HOSTILE });
    await note("");
  });

  await step("see the run and its output come, and it end", async () => {
    const run = watcher.locator("#running li", hostile);
    await run.locator("pre", hostile).waitFor();
    writeFileSync(LET_GO, "");
    await run.waitFor({ state: "detached" });
    await watcher.locator("#job-list tr", hostile).locator(".last", { hasText: "succeeded" }).waitFor();
    assert.ok(await watcher.evaluate(() => window.isTheSame), "the page was read anew as a whole");
  });

  await step("see a progress bar replace its line, in a colour that arrived in two parts", async () => {
    await painter.locator("pre.output .ansi-red", { hasText: "100%" }).waitFor();
    assert.ok((await painter.locator("pre.output").textContent()).endsWith("\n4000\n🦀 ok\n100%"));
    await painter.close();
  });

  await step("see the opened problems stay open while they change", async () => {
    await page.goto(`${home}/jobs/broken-0`);
    await act(page.locator("#job"), "Pause", "Pause");
    await watcher.locator("#wrong li", { hasText: "broken-0 failed" }).waitFor({ state: "detached" });
    await watcher.locator("#wrong li", { hasText: "broken-9 failed" }).waitFor();
  });

  await step("find the first job on the first screen", async () => {
    for (const [width, height] of [[360, 740], [1280, 800]]) {
      await page.setViewportSize({ width, height });
      await page.goto(home);
      // In one step, because a live update may replace the row.
      const { y } = await page.evaluate(() => document.querySelector("#job-list tbody tr").getBoundingClientRect().toJSON());
      assert.ok(y > 0 && y + 40 <= height, `at ${width}x${height} it is at ${y}`);
    }
  });

  await step("read the causes of the first problems on a phone", async () => {
    await page.setViewportSize({ width: 360, height: 740 });
    await page.goto(home);
    const causes = await page.evaluate(() =>
      [...document.querySelectorAll("#wrong > .findings > li > p > .soft")].map(cause => [cause.textContent, cause.offsetWidth]),
    );
    assert.ok(causes.length > 0 && causes.every(([text, width]) => !text.includes("broken-") && width > 250), `${causes}`);
    await page.setViewportSize({ width: 1280, height: 800 });
  });

  await step("pause and resume a job", async () => {
    await page.goto(`${home}/jobs/sync`);
    await act(page.locator("#job"), "Pause", "Pause", { reason: "a rest", until: "8h" });
    await page.locator("#pause", { hasText: "by Ada" }).waitFor();
    await page.locator("#pause", { hasText: "a rest" }).waitFor();
    await clickBetweenUpdates(page.getByRole("button", { name: "Resume" }));
    await page.locator("#pause").waitFor({ state: "detached" });
  });

  await step("see the contention in the timeline", async () => {
    await page.goto(`${home}/timeline?since=15m`);
    const lane = page.locator("#timeline .lane", { has: page.locator(".lock a", { hasText: /^shared$/ }) });
    const titles = await lane.locator("title").allTextContents();
    assert.ok(titles.some(title => title.includes("backup on web-1") && title.includes("blocked")), titles.join("\n\n"));
    assert.ok(titles.some(title => title.includes("blocked sync")), titles.join("\n\n"));
    assert.equal(await page.locator("#words table").isVisible(), false);
    await unfold(page.locator("#words summary"));
    await page.locator("#words table", { hasText: "backup" }).waitFor();
    await page.evaluate(() => (window.opened = document.getElementById("holds")));
    await page.waitForFunction(() => !window.opened.isConnected);
    assert.ok(await page.locator("#words table").isVisible(), "a live update closed the details");
  });

  await step("cancel a run", async () => {
    await page.goto(home);
    await clickBetweenUpdates(page.locator("#running li", { hasText: "backup" }).getByRole("link").first());
    await page.locator("h1", { hasText: "backup running" }).waitFor();
    const path = page.url();
    await act(page.locator("#run"), "Cancel", "Cancel this run", { reason: "enough" });
    await page.locator("h1", { hasText: "backup cancelled" }).waitFor();
    assert.equal(new URL(page.url()).pathname, new URL(path).pathname);
  });

  await step("take a lock away", async () => {
    const answer = await fetch(`${home}/locks/${encodeURIComponent(HOSTILE)}`, {
      method: "POST",
      headers: { authorization: `Bearer ${TOKEN}`, "content-type": "application/json" },
      body: JSON.stringify({ owner: HOSTILE, ttl_seconds: 600 }),
    });
    assert.equal((await answer.json()).acquired, true);
    await page.goto(home);
    const lock = page.locator("#locks li", hostile);
    await act(lock, "Force release", "Force release", { reason: "its owner is gone" });
    await note("");
    await lock.locator("form").waitFor({ state: "detached" });
  });

  const run = await page.locator("#job-list tr", hostile).locator(".last a").first().getAttribute("href");

  await step("find names whole beside long ones", async () => {
    await page.goto(`${home}/runs`);
    // Each is found and measured in one step, because a live update may replace it, and it then has no size.
    const hosts = await page.evaluate(() =>
      [...document.querySelectorAll(".history .host")].filter(cell => cell.textContent.includes("web-1")).map(cell => {
        const text = document.createRange();
        text.selectNodeContents(cell);
        return text.getClientRects().length;
      }),
    );
    assert.ok(hosts.length > 0 && hosts.every(lines => lines === 1), `hosts have lines: ${hosts}`);
    await page.goto(`${home}/timeline?since=15m`);
    const cut = await page.evaluate(() =>
      [...document.querySelectorAll(".lane .lock a")]
        .filter(name => name.scrollWidth > name.clientWidth)
        .map(name => name.textContent),
    );
    assert.deepEqual(cut, []);
  });

  // Its updates would compete with the remaining steps, which change nothing.
  await step("close the watched overview", async () => {
    assert.equal(await watcher.evaluate(() => window.hostile), undefined);
    await watcher.close();
  });

  const pages = {
    overview: "/",
    job: `/jobs/${encodeURIComponent(HOSTILE)}`,
    run,
    runs: "/runs",
    timeline: "/timeline?since=15m",
  };
  for (const colorScheme of ["light", "dark"]) {
    for (const width of [1280, 360]) {
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize({ width, height: 900 });
      for (const [name, path] of Object.entries(pages)) {
        await step(`look at ${name}, ${colorScheme}, ${width} wide`, async () => {
          await page.goto(home + path);
          await page.screenshot({ path: `${PICTURES}/${name}-${colorScheme}-${width}.png`, fullPage: true });
          const wide = await page.evaluate(() => document.documentElement.scrollWidth);
          assert.ok(wide <= width, `it is ${wide} wide`);
          await page.evaluate(axe);
          const { violations } = await page.evaluate(() => axe.run({ runOnly: ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa"] }));
          const told = violations.map(({ id, help, nodes }) => `${id}: ${help}: ${nodes.map(node => node.html).join(" ")}`);
          assert.deepEqual(told, []);
        });
      }
    }
  }

  await step("find nothing that was executed or complained about", async () => {
    assert.equal(await page.evaluate(() => window.hostile), undefined);
    assert.deepEqual(complaints, []);
  });
} catch (error) {
  await page.screenshot({ path: `${PICTURES}/failed.png`, fullPage: true }).catch(() => {});
  console.error(`could not ${doing}: ${error.stack}\n${complaints.join("\n")}`);
  process.exitCode = 1;
} finally {
  await browser.close();
}
