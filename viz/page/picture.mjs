// Takes the guide's screenshot of the trace viewer: `node picture.mjs PAGE.html ../pictures/run.png`. Requires Chromium.

import { resolve } from "node:path";
import { chromium } from "playwright-core";

const [page, picture] = process.argv.slice(2);
const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium",
});
const tab = await browser.newPage({ viewport: { width: 1400, height: 680 }, deviceScaleFactor: 2 });
await tab.goto(`file://${resolve(page)}`);
await tab.waitForFunction(() => document.body.dataset.ready !== undefined);
await tab.screenshot({ path: picture });
await browser.close();
