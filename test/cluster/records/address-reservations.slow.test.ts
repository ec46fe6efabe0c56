// @module-tag long
import { chmodSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { searchOrder } from '../../../src/cluster/records/eni-addresses.js';
import { Reservations } from '../../../src/cluster/records/address-reservations.js';
import { findHome } from '../../../src/home/find-home.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const BLOCK = '127.64.1';

test('a block belongs to one home until that home is deleted', () => {
  const [folder, home] = [temporaryDirectory(), temporaryDirectory()];
  const first = new Reservations(home, folder);
  const second = new Reservations(temporaryDirectory(), folder);
  expect(second.claim(`${BLOCK}0`)).toBe(true);
  expect([first, second, first].map((one) => one.claim(BLOCK))).toEqual([true, false, true]);
  rmSync(home, { recursive: true });
  expect(second.claim(BLOCK)).toBe(true);
  expect(readdirSync(folder)).toHaveLength(2);
});

test('a folder that others can access, or that cannot be created, does not block a home', () => {
  const open = temporaryDirectory();
  chmodSync(open, 0o777);
  for (const folder of [open, join(import.meta.filename, 'below a file')]) {
    expect(new Reservations(temporaryDirectory(), folder).claim(BLOCK)).toBe(true);
  }
  expect(readdirSync(open)).toEqual([]);
});

/** Two homes that try the same blocks in the same order. */
function rivals(): [DaemonFixture, DaemonFixture] {
  const folder = temporaryDirectory();
  const seen = new Map<number | undefined, string>();
  for (let name = 0; ; name += 1) {
    const root = join(folder, String(name));
    const [start] = searchOrder(root);
    const other = seen.get(start);
    if (other !== undefined) return [daemonAt(other), daemonAt(root)];
    seen.set(start, root);
  }
}

function daemonAt(root: string): DaemonFixture {
  const daemon = DaemonFixture.on(findHome(root));
  onTestFinished(() => daemon[Symbol.asyncDispose]());
  return daemon;
}

test('homes that start at the same time get different addresses', async () => {
  const [one, other] = await Promise.all(rivals().map((daemon) => daemon.up({ hsms: 1 })));
  expect(other?.endpoints.websocket).not.toEqual(one?.endpoints.websocket);
});

test('a stopped home keeps its ports', async () => {
  const [stopped, newcomer] = rivals();
  const options = { hsms: 1, eniMode: 'ports' } as const;
  const { endpoints } = await stopped.up(options);
  await stopped.down();
  await newcomer.up(options);
  expect((await stopped.up(options)).endpoints.websocket).toEqual(endpoints.websocket);
});
