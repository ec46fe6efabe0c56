// @module-tag long
// @module-tag bwrap
// @module-tag haproxy
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { packageFile } from '../../src/core/package-file.js';
import { readConfig } from '../../src/daemon/config.js';
import { copyEntryPoints } from '../support/programs/release-files.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const read = (name: string): string => readFileSync(packageFile(`container/${name}`), 'utf8');
const { services } = parse(read('machines.compose.yaml'), { merge: true });
const [pod] = parseAllDocuments(read('machines.kubernetes.yaml')).flatMap(
  (document) => document.toJS().spec?.template?.spec.containers ?? [],
);

const inCompose = (name: string): string =>
  `${services[name].entrypoint} ${services[name].command}`;
const inPod = (name: string): string => `POD=${name}\n${pod.command[2]}`;

/** Runs a container's command up to the image's ordinary entry point, and parses its options. */
async function start(script: string) {
  const folder = temporaryDirectory();
  for (const name of ['container', 'data', 'shared']) mkdirSync(join(folder, name));
  copyEntryPoints(folder);
  writeFileSync(join(folder, 'container/entry'), '#!/bin/sh\nprintf "%s\\n" "$@"', { mode: 0o755 });
  const mounts = [
    ...['/usr', '/bin', '/lib', '/lib64', '/etc'].map((path) => ['--ro-bind-try', path, path]),
    ['--bind', folder, '/opt/keyspan', '--dev', '/dev'],
    ...['data', 'shared'].map((name) => ['--bind', join(folder, name), `/${name}`]),
  ].flat();
  // the test's own PATH does not exist in the container
  const path = ['--setenv', 'PATH', '/usr/bin:/bin'];
  const words = [...mounts, ...path, '--unshare-all', '--die-with-parent', 'sh', '-c', script];
  const { stdout, stderr } = spawnSync('bwrap', words, { encoding: 'utf8', timeout: 60_000 });
  return { ...(await readConfig([...stdout.trim().split('\n'), '--home', folder])), stderr };
}

test.each([
  ['a', 'keyspan-a', inCompose('keyspan-a')],
  ['keyspan-0', 'keyspan-0.keyspan-machines', inPod('keyspan-0')],
])('the first machine, %s, starts without an invitation', async (machine, advertise, command) => {
  const config = await start(command);
  expect(config).toMatchObject({ machine, advertise, shared: '/shared', stderr: '' });
  expect([config.join, config.store?.split(',').length]).toEqual([undefined, 3]);
});

test.each([
  ['b', inCompose('keyspan-b')],
  ['keyspan-2', inPod('keyspan-2')],
])('machine %s waits for its invitation, unless it has joined', async (name, command) => {
  const invitation = `/shared/${name}.invitation`;
  const invite = `{ read -r message; echo "$message" >&2; echo secret >${invitation}; }`;
  const joining = await start(`{ (${command}) 2>&1 >&3 | ${invite}; } 3>&1`);
  expect([joining.join, joining.stderr]).toEqual([invitation, expect.stringContaining(invitation)]);
  const restarting = await start(`touch /data/machine.json\n${command}`);
  expect([restarting.join, restarting.machine]).toEqual([undefined, name]);
});

test("HAProxy's servers are the machines of the Compose file", () => {
  const servers = [...read('haproxy.cfg').matchAll(/server \w+ ([\w-]+):4599/g)].map(
    ([, host]) => host,
  );
  expect(servers).toEqual(Object.keys(services).filter((name) => name.startsWith('keyspan')));
});
