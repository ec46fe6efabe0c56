import { mkdirSync, writeFileSync } from 'node:fs';
import { afterAll, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { ModulePrograms, RunningProgram } from '../../support/pkcs11/p11-module.js';

const programs = new ModulePrograms();
const daemon = DaemonFixture.prepare();
afterAll(async () => {
  programs[Symbol.dispose]();
  await daemon[Symbol.asyncDispose]();
});

test("an application written for AWS's library works with the cloudhsm profile", async () => {
  mkdirSync(daemon.home.root, { recursive: true });
  writeFileSync(daemon.home.config, 'pkcs11Profile: cloudhsm\n');
  await daemon.up({ hsms: 2 });
  const { cryptoUser } = await callOperator(daemon.home, 'Credentials');
  const pin = `${cryptoUser?.username}:${cryptoUser?.password}`;
  const words = [await programs.program('cloudhsm'), await programs.sanitizedModule(), pin];
  const ended = await new RunningProgram(words, { KEYSPAN_PKCS11_SOCKET: daemon.home.pkcs11Socket })
    .ended;
  expect(ended).toEqual({ code: 0, output: '' });
});
