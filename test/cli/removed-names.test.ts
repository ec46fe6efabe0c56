// A script with a name that no longer exists must fail, and must not run with the name ignored.
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { quickKeyspan } from '../support/daemon/quick-command.js';

const home = join('/nonexistent', 'home');

const unknownOption = (name: string): string => `unknown option '${name}'`;

test.each([
  ['run --check cloudhsm -- true', unknownOption('--check')],
  ['run --check=cloudhsm true', unknownOption('--check=cloudhsm')],
  ['run --check-fail true', unknownOption('--check-fail')],
  ['run --check-report report.json -- true', unknownOption('--check-report')],
  ['run --check-baseline report.json -- true', unknownOption('--check-baseline')],
  ['run --hsms 1 --drill -- true', unknownOption('--drill')],
  ['run --drill=hsm-dies true', unknownOption('--drill=hsm-dies')],
  ['run --drill-report report.json -- true', unknownOption('--drill-report')],
  ['run --drill-junit report.xml -- true', unknownOption('--drill-junit')],
  ['run --drill-timeout 5 -- true', unknownOption('--drill-timeout')],
  ['check --fail -- true', unknownOption('--fail')],
  ['run --cloudhsm-client true', unknownOption('--cloudhsm-client')],
  ['env --cloudhsm-client', unknownOption('--cloudhsm-client')],
  ['hsm add --az a', unknownOption('--az')],
  ['hsm add --cluster-id cluster-aaaaaaaaaaa', unknownOption('--cluster-id')],
  ['pkcs11 stdio --cluster-id cluster-aaaaaaaaaaa', unknownOption('--cluster-id')],
  ['start', "unknown command 'start'\n(Did you mean `keyspan up`?"],
  ['stop', "unknown command 'stop'\n(Did you mean `keyspan down`?"],
  ['fault add --hsm a --operation find --delay 1', 'find is not an operation of an HSM'],
  ['fault add --hsm a --operation destroy --delay 1', 'destroy is not an operation of an HSM'],
])('`%s` is refused', async (line, message) => {
  const { code, stderr } = await quickKeyspan(line.split(' '), { home });
  expect(stderr).toContain(message);
  expect(code).toBe(252);
});
