import { existsSync, mkdirSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { guardHome } from '../../src/core/files/home-guard.js';
import { locateCertificateFolder, removeRoleFolder } from '../../src/home/certificate-folders.js';
import { findHome } from '../../src/home/find-home.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

test.each([
  [undefined, false],
  ['replaced', true],
] as const)("if the home's change is %s, a deleted role's folder stays: %s", (change, stays) => {
  const home = findHome(temporaryDirectory());
  const folder = locateCertificateFolder(home, 'AKIAKEYSPAN111122223333AROAEXAMPLE');
  mkdirSync(folder, { recursive: true });
  guardHome(() => change);
  onTestFinished(() => guardHome(() => undefined));
  removeRoleFolder(home, { account: '111122223333', id: 'AROAEXAMPLE' });
  expect(existsSync(folder)).toBe(stays);
});
