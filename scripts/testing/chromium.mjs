// Starts the system's Chromium or Chrome for the console's tests, benchmarks and screenshots.
import { chromium } from 'playwright-core';
import { findChrome } from './programs.mjs';

/** These keep the browser from contacting anything but the page. */
const OFFLINE = [
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
  '--no-first-run',
  '--disable-quic',
  '--no-proxy-server',
  '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost',
];

export function launchChromium() {
  const executablePath = findChrome();
  if (!executablePath) throw new Error('Neither Chromium nor Chrome is on the PATH.');
  return chromium.launch({
    executablePath,
    args: [...OFFLINE, '--disable-gpu', '--disable-lcd-text'],
  });
}
