// What applications do to tokens of the `softhsm` profile, through OpenSC's pkcs11-tool.
// A token's version is its PIN, and a key's version is its CKA_ID.
import { expect } from 'vitest';
import {
  isCurrent,
  isSafe,
  listNames,
  listSafe,
  newVersion,
  put,
  remove,
  type Home,
  type Model,
  type Steps,
  type Version,
} from './contents-model.js';
import { listTokenKeys, listTokens, runPkcs11Tool, type Token } from './pkcs11-tool.js';
import { pick } from './run-model.js';
import type { Place } from './two-homes.js';

const listOpenable = (model: Model, home: Home): Token[] =>
  listSafe(model, home, 'tokens').map(([label, pin]) => ({ label, pin }));

/** A key's label starts with that of its token. */
const listKeys = (home: Home, token: string): [string, Version][] =>
  [...home.database.contents.tokenKeys].filter(([label]) => label.startsWith(token));

const listUsableKeys = (model: Model, home: Home) =>
  listOpenable(model, home).flatMap((token) =>
    listKeys(home, token.label)
      .filter(([, id]) => isSafe(model, home, id))
      .map(([label, id]) => ({ token, label, id })),
  );

const hasToken = (home: Home, model: Model): boolean =>
  isCurrent(home) && listOpenable(model, home).length > 0;
const hasKey = (home: Home, model: Model): boolean =>
  isCurrent(home) && listUsableKeys(model, home).length > 0;

function removeToken(home: Home, token: string): void {
  for (const [label] of listKeys(home, token)) remove(home, 'tokenKeys', label);
  remove(home, 'tokens', token);
}

export async function createToken({ home, real }: Place<Home>, model: Model): Promise<void> {
  const pin = newVersion(model);
  const token = { label: `token-${pin}`, pin };
  await real.run(`token create ${token.label} --pin ${pin}`);
  put(home, 'tokens', [token.label, pin]);
  await generateKey({ home, real }, model, token);
}

async function generateKey({ home, real }: Omit<Place<Home>, 'name'>, model: Model, token: Token) {
  const id = newVersion(model);
  const label = `${token.label}-key-${id}`;
  await runPkcs11Tool(
    real,
    token,
    `--keygen --key-type AES:16 --private --label ${label} --id ${id}`,
  );
  put(home, 'tokenKeys', [label, id]);
}

export const TOKEN_STEPS: Steps = {
  'create a token': {
    isPossible: (home, model) => isCurrent(home) && listOpenable(model, home).length < 2,
    run: (place, _choice, model) => createToken(place, model),
  },
  'generate a key on a token': {
    weight: 2,
    isPossible: hasToken,
    run: (place, choice, model) =>
      generateKey(place, model, pick(listOpenable(model, place.home), choice)),
  },
  'change a key on a token': {
    isPossible: hasKey,
    async run({ home, real }, choice, model) {
      const { token, label, id } = pick(listUsableKeys(model, home), choice);
      const newId = newVersion(model);
      await runPkcs11Tool(real, token, `--type secrkey --id ${id} --set-id ${newId}`);
      put(home, 'tokenKeys', [label, newId]);
    },
  },
  'delete a key on a token': {
    isPossible: hasKey,
    async run({ home, real }, choice, model) {
      const { token, label, id } = pick(listUsableKeys(model, home), choice);
      await runPkcs11Tool(real, token, `--delete-object --type secrkey --id ${id}`);
      remove(home, 'tokenKeys', label);
    },
  },
  'change a PIN': {
    isPossible: hasToken,
    async run({ home, real }, choice, model) {
      const token = pick(listOpenable(model, home), choice);
      const pin = newVersion(model);
      await runPkcs11Tool(real, token, `--change-pin --new-pin ${pin}`);
      put(home, 'tokens', [token.label, pin]);
    },
  },
  'delete a token': {
    isPossible: (home) => isCurrent(home) && listNames(home, 'tokens').length > 1,
    async run({ home, real }, choice) {
      const token = pick(listNames(home, 'tokens'), choice);
      await real.run(`token delete ${token} --yes`);
      removeToken(home, token);
    },
  },
};

/** Only a token that was given up may vanish as lost, and it takes its keys along. */
export async function forgetLostTokens({ home, real }: Place<Home>, model: Model): Promise<void> {
  const left = await listTokens(real);
  for (const [label, pin] of home.database.contents.tokens) {
    if (!isSafe(model, home, pin) && !left.includes(label)) removeToken(home, label);
  }
}

export async function checkTokens({ name, home, real }: Place<Home>, model: Model): Promise<void> {
  expect(await listTokens(real), `the ${name}'s tokens`).toEqual(listNames(home, 'tokens').sort());
  for (const token of listOpenable(model, home)) {
    const found = await listTokenKeys(real, token);
    const expected = listKeys(home, token.label).filter(
      ([label, id]) => isSafe(model, home, id) || found.has(label),
    );
    expect(found, `the keys of the ${name}'s ${token.label}`).toEqual(new Map(expected));
  }
}
