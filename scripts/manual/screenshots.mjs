// Takes the screenshots of docs/guides/console.md. Build first, with `npm run build`.
//
//   node scripts/manual/screenshots.mjs               writes them to docs/images
//   node scripts/manual/screenshots.mjs --all FOLDER  writes each view in both themes, and narrow
//
// They look best with the fonts Inter and JetBrains Mono installed. If pngquant is installed, it
// reduces the manual's pictures to a third of their size.
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { launchChromium } from '../testing/chromium.mjs';
import { addHistory, startScene, useToken } from './console-scene.mjs';

const { all } = parseArgs({ options: { all: { type: 'string' } } }).values;
const target = all ?? new URL('../../docs/images', import.meta.url).pathname;

/** The views that the manual shows, with their themes. */
const MANUAL = { cluster: 'light', key: 'dark', access: 'light' };
const WINDOW = { width: 1280, height: 800 };
const VARIANTS = [
  ['light', 1280],
  ['dark', 1280],
  ['light', 390],
  ['dark', 3840],
];

/** Makes the window as tall as the page, so that the command bar is at the bottom. */
async function take(page, path, colorScheme, width) {
  await page.emulateMedia({ colorScheme });
  await page.setViewportSize({ width, height: WINDOW.height });
  await page.setViewportSize({ width, height: await page.evaluate('document.body.scrollHeight') });
  await page.screenshot({ path });
  await page.setViewportSize(WINDOW);
}

async function shoot(page, name) {
  // lets the view's queries finish
  await page.waitForTimeout(700);
  for (const [theme, width] of all ? VARIANTS : []) {
    await take(page, join(target, `${name}-${theme}-${width}.png`), theme, width);
  }
  if (all || !(name in MANUAL)) return;
  const path = join(target, `console-${name}.png`);
  await take(page, path, MANUAL[name], WINDOW.width);
  spawnSync('pngquant', ['--force', '--nofs', '--output', path, path]);
}

function drive(page) {
  return {
    go: (route) => page.evaluate(`location.hash = '#/${route}'`),
    press: (name) => page.getByRole('button', { name }).first().click(),
    fill: (label, text) => page.getByLabel(label).first().fill(text),
    sees: (text) => page.getByText(text).first().waitFor(),
    shoot: (name) => shoot(page, name),
  };
}

async function showFailover(page, keyspan) {
  const { press, sees, shoot } = drive(page);
  await shoot('cluster-idle');
  keyspan('load start --key orders --rate 120');
  // the manual's picture needs a minute of history
  const wait = (seconds) => page.waitForTimeout(seconds * (all ? 200 : 1_000));
  for (const [down, up, nth] of [
    ['Pause', 'Resume', 1],
    ['Kill', 'Start', 2],
  ]) {
    await wait(11);
    await page
      .getByRole('button', { name: `${down} hsm` })
      .nth(nth)
      .click();
    await wait(7);
    await press(`${up} hsm`);
  }
  await wait(12);
  await press(/^Kill hsm/);
  await sees('KILLED');
  await wait(12);
  await shoot('cluster');
  await press(/^Start hsm/);
  keyspan('load stop');
}

async function showKeys(page, keyspan) {
  const { go, press, fill, sees, shoot } = drive(page);
  const user = addHistory(keyspan);
  await go('keys');
  await press('New key');
  await shoot('keys');
  await go('keys?key=alias/orders');
  await press('Encrypt');
  await page.waitForTimeout(500);
  await press('Decrypt');
  await sees('Decrypted');
  await shoot('key');
  await go('keys?view=users');
  await fill(/^User$/, user.username);
  await fill('Password', user.password);
  await shoot('user-login');
  await press('Log in');
  await sees('tls-public');
  await shoot('user-keys');
  await page.getByRole('link', { name: 'tls', exact: true }).click();
  await shoot('user-key');
  await go('report');
  await shoot('report');
  await go('faults');
  await shoot('faults');
  await go('clock');
  await shoot('clock');
}

async function showDenial(page) {
  const { go, press, fill, sees, shoot } = drive(page);
  await go(
    'access?principal=role/billing&action=kms:Decrypt&key=alias/orders&context=table=orders',
  );
  await sees('Denied');
  await shoot('access');
  await go('keys?key=alias/orders');
  await fill('Caller', 'role/billing');
  await press('Encrypt');
  await shoot('denied');
  await go('audit');
  await page
    .getByRole('button', { name: /\d Encrypt/ })
    .first()
    .click();
  await shoot('audit');
}

async function showApplications(page, keyspan) {
  const { go, sees, shoot } = drive(page);
  const open = (name) => page.locator('main').getByRole('link', { name }).first().click();
  await go('connect');
  await shoot('connect');
  await go('trace?view=calls');
  await sees('Waiting for calls');
  const application = useToken(keyspan);
  await sees('C_GenerateKey');
  await shoot('trace');
  await open(/^CloudHSM check/);
  await shoot('trace-check');
  await go('tokens');
  await shoot('tokens');
  await open('payroll');
  await shoot('token');
  application.kill();
}

async function showKeyStore(page) {
  const { go, press, fill, sees, shoot } = drive(page);
  await go('key-stores');
  await shoot('key-stores-empty');
  await go('initialization');
  await shoot('initialization-new');
  await press('Create the cluster');
  await press('Create the HSM');
  await sees('Verify the certificates');
  await shoot('initialization-verify');
  await press('Verify the certificates');
  await shoot('initialization-sign');
  await press('Sign the CSR');
  await press('Initialize the cluster');
  await fill('Password for the admin', 'rehearsal');
  await press('Activate the cluster');
  await page.getByRole('link', { name: 'add an HSM' }).click();
  await shoot('cluster-second');
  await press('Add HSM');
  await sees('Done');
  await go('key-stores');
  await press('New key store');
  await page.getByLabel('Kind').selectOption('external');
  await shoot('key-stores-new-external');
  await page.getByLabel('Kind').selectOption('cloudhsm');
  await fill('Password of the admin', 'rehearsal');
  await fill('Password of kmsuser', 'rehearsal');
  await shoot('key-stores-new');
  await press('Create the key store');
  await press(/^Connect/);
  await sees(/^CONNECTED/);
}

/** Runs `cloudhsm-cli` as the admin of the cluster that `showKeyStore` made. */
function administer(keyspan) {
  const [{ id, hsms }] = JSON.parse(keyspan('status --json')).clusters;
  const login = { CLOUDHSM_ROLE: 'admin', CLOUDHSM_PIN: 'admin:rehearsal' };
  return { id, hsms, admin: (words) => keyspan(`cloudhsm-cli ${words} --cluster-id ${id}`, login) };
}

async function showRepair(page, keyspan) {
  const { go, press, sees, shoot } = drive(page);
  for (const alias of ['cards', 'ledger'])
    keyspan(`key create --key-store my-store --alias ${alias}`);
  await press('New key');
  await sees('alias/ledger');
  await shoot('key-store');
  await press(/^Disconnect/);
  await sees('DISCONNECTED');
  const user = '--username kmsuser --role crypto-user --password forgotten';
  administer(keyspan).admin(`user change-password ${user}`);
  await press(/^Connect/);
  await sees('INVALID_CREDENTIALS');
  await shoot('key-store-failed');
  await go('key-stores');
  await shoot('key-stores');
  await go('cluster');
  await shoot('cluster-failed-store');
}

async function showOperations(page, keyspan) {
  const { go, press, sees, shoot } = drive(page);
  const { id, hsms, admin } = administer(keyspan);
  keyspan(`hsm stop ${hsms[1].id}`);
  admin('user create --username carol --role crypto-user --password rehearsal');
  keyspan(`hsm start ${hsms[1].id}`);
  await go(`users?cluster=${id}`);
  await sees('No such user');
  await shoot('users');
  await page.getByRole('link', { name: 'carol' }).click();
  await shoot('user');
  keyspan(`backup create --cluster ${id}`);
  await go('backups');
  await press('New backup');
  await shoot('backups');
  await page
    .getByRole('link', { name: /^backup-/ })
    .first()
    .click();
  await shoot('backup');
  await go(`review?cluster=${id}`);
  await sees('The review found');
  await shoot('review');
  await go(`cluster?id=${id}`);
  await press('Delete cluster');
  await shoot('cluster-deletion');
  await press('Cancel');
}

mkdirSync(target, { recursive: true });
const folder = mkdtempSync(join(tmpdir(), 'keyspan-screenshots-'));
const keyspan = startScene(folder);
let browser;
try {
  browser = await launchChromium();
  const page = await browser.newPage({ viewport: WINDOW });
  await page.goto(keyspan('console --url'));
  const tours = [
    showFailover,
    showKeys,
    showDenial,
    ...(all ? [showApplications, showKeyStore, showRepair, showOperations] : []),
  ];
  for (const show of tours) await show(page, keyspan);
} finally {
  await browser?.close();
  keyspan('down --delete --yes');
  rmSync(folder, { recursive: true });
}
