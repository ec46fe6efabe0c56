// An external key store that the original's own XKS proxy backs. A copy of the home uses that proxy
// too, so its keys work only while the original accepts its credential and has their external keys.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { quickKeyspan } from '../daemon/quick-command.js';
import {
  isCurrent,
  listNames,
  listSafe,
  newVersion,
  put,
  type Home,
  type Model,
  type Steps,
} from './contents-model.js';
import type { RealInstallation } from './real-installation.js';
import { pick } from './run-model.js';
import { listPlaces, type Place, type RealHomes } from './two-homes.js';

const STORE = 'outside';

async function listCredentials(proxy: RealInstallation): Promise<string[]> {
  const { tenants } = await callOperator(proxy.daemon.home, 'XksCredentialList');
  return tenants.flatMap(({ credentials }) => credentials.map(({ accessKeyId }) => accessKeyId));
}

async function createCredential(proxy: RealInstallation, model: Model) {
  const path = join(proxy.daemon.home.root, `credential-${newVersion(model)}.json`);
  await proxy.run(['xks', 'credential', 'create', '-o', path]);
  const credential: { AccessKeyId: string } = JSON.parse(
    readFileSync(path, 'utf8'),
  ).XksProxyAuthenticationCredential;
  return { path, credential };
}

/** Deletes the proxy's credentials that the original's key store does not use. */
async function deleteUnusedCredentials(proxy: RealInstallation): Promise<void> {
  const { CustomKeyStores } = JSON.parse(await proxy.text('call DescribeCustomKeyStores'));
  const used = CustomKeyStores[0].XksProxyConfiguration.AccessKeyId;
  for (const id of await listCredentials(proxy)) {
    if (id !== used) await proxy.run(`xks credential delete ${id}`);
  }
}

/** Creates a credential on the proxy, and gives it to the key stores of these homes. */
async function giveNewCredential(model: Model, homes: RealHomes, places: Place<Home>[]) {
  await deleteUnusedCredentials(homes.original);
  const { credential } = await createCredential(homes.original, model);
  for (const { home, real } of places) {
    const { id } = await real.json<{ id: string }>(`key-store show ${STORE}`);
    const params = { CustomKeyStoreId: id, XksProxyAuthenticationCredential: credential };
    await real.run(['call', 'UpdateCustomKeyStore', JSON.stringify(params)]);
    home.database.credential = credential.AccessKeyId;
  }
}

async function createExternalKey({ home, real }: Place<Home>, model: Model): Promise<void> {
  const version = newVersion(model);
  const label = `external-${version}`;
  const generate = `cloudhsm-cli key generate-symmetric aes --label ${label} --key-length-bytes 32`;
  const args = `${generate} --attributes encrypt=true decrypt=true`.split(' ');
  const env = await real.json<Record<string, string>>('env');
  const { code, stdout } = await quickKeyspan(args, { home: real.daemon.home.root, env });
  expect(code, stdout.toString()).toBe(0);
  put(home, 'externalKeys', [await real.createKey(STORE, ['--xks-key', label]), version]);
}

export async function createExternalStore(place: Place<Home>, model: Model): Promise<void> {
  const { home, real } = place;
  const { path, credential } = await createCredential(real, model);
  const proxy = (await real.daemon.status()).endpoints.xks ?? expect.unreachable();
  await real.run(['key-store', 'create', STORE, '--xks', proxy, '--credential', path]);
  home.database.credential = credential.AccessKeyId;
  await createExternalKey(place, model);
}

/** Only the original takes these steps. */
export const EXTERNAL_KEY_STEPS: Steps = {
  'create an external key': {
    weight: 2,
    isPossible: (home) => isCurrent(home) && listNames(home, 'externalKeys').length < 3,
    run: (place, _choice, model) => createExternalKey(place, model),
  },
  'give the key store a new credential': {
    weight: 4,
    isPossible: isCurrent,
    async run(place, choice, model, homes) {
      const all = listPlaces(model, homes).filter(({ home }) => isCurrent(home));
      await giveNewCredential(model, homes, pick([all, all, [place]], choice));
    },
  },
  'delete the unused credential': {
    weight: 3,
    isPossible: isCurrent,
    run: ({ real }) => deleteUnusedCredentials(real),
  },
};

/** A snapshot's restore may cut the key store off only if it warns with the store's name. */
export async function heedWarning(
  place: Place<Home>,
  warning: string,
  model: Model,
  homes: RealHomes,
) {
  if (!warning.includes(STORE)) return;
  if (place.name === 'original') await giveNewCredential(model, homes, [place]);
  else place.home.database.credential = '';
}

export async function checkExternalKeys(place: Place<Home>, model: Model, homes: RealHomes) {
  const { name, home, real } = place;
  const isAccepted =
    name === 'original' ||
    (await listCredentials(homes.original)).includes(home.database.credential);
  if (!isAccepted) return;
  const served = new Map(listSafe(model, model.original, 'externalKeys'));
  for (const key of listNames(home, 'externalKeys')) {
    if (served.has(key)) await real.expectDecrypts(key);
  }
}
