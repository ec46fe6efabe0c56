// @module-tag disk
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Reservations } from '../../src/cluster/records/address-reservations.js';
import { findHome } from '../../src/home/find-home.js';
import { listKnownHomes } from '../../src/core/known-homes.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

test('a home is known once, however many blocks it has reserved', () => {
  const folder = join(temporaryDirectory(), 'reservations');
  const home = findHome(temporaryDirectory());
  expect(listKnownHomes(folder)).toEqual([]);
  for (const block of ['127.64.0', '127.112.0'])
    new Reservations(home.secrets, folder).renew(block);
  expect(listKnownHomes(folder)).toEqual([home.root]);
});
