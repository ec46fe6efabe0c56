// Every command that takes a key, with every way to name one, wherever the key is.
// @module-tag long
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import type { Command } from 'commander';
import { beforeAll, describe, expect, test } from 'vitest';
import { listPath } from '../../../src/cli/help/guesses.js';
import { loadProgram } from '../../../src/cli/program.js';
import { KeyspanClient } from '../../../src/client/client.js';
import type { KeySummary } from '../../../src/protocol/keyspan/key-actions.js';
import { useCommands } from '../../support/daemon/everyday.js';
import { sample } from '../../support/sample.js';

const usual = useCommands();
const bare = useCommands({ cluster: false, hsms: undefined });
type Installation = typeof usual;

const [HOME_REGION, FAR] = ['us-east-1', 'eu-west-1'];
const ROOT = 'arn:aws:iam::123456789012:root';
const LETTER = 'dear bob';

type Kind = 'symmetric' | 'signing' | 'imported';

interface Row {
  /** the arguments, in which KEY stands for the key and DIR for a folder */
  readonly args: string;
  readonly kind?: Kind;
  /** a part of the JSON output that shows which key was used; by default its ARN */
  readonly shows?: string;
  /** runs afterwards, with ARN for the key's ARN */
  readonly after?: string;
  readonly notInStore?: true;
}

/** They run in this order, so `decrypt` reads what `encrypt` has written. */
const ROWS: Readonly<Record<string, Row>> = {
  encrypt: { args: 'DIR/letter -o DIR/sealed --key KEY', shows: 'bytes' },
  decrypt: { args: 'DIR/sealed -o DIR/opened --key KEY', shows: `"bytes": ${LETTER.length}` },
  sign: { args: 'DIR/letter -o DIR/signature --key KEY', kind: 'signing' },
  verify: { args: 'DIR/letter --signature DIR/signature --key KEY', kind: 'signing' },
  call: { args: 'DescribeKey {"KeyId":"KEY"}' },
  'policy explain': { args: `--as ${ROOT} --action Encrypt --key KEY` },
  'audit tail': { args: '--key KEY --event GenerateDataKey -n 1' },
  'load start': { args: '--key KEY --rate 1', shows: 'Encrypt', after: 'load stop' },
  'key show': { args: 'KEY' },
  'key disable': { args: 'KEY' },
  'key enable': { args: 'KEY' },
  'key rotate': { args: 'KEY', notInStore: true },
  'key policy': { args: 'KEY --user 123456789012' },
  'key tag': { args: 'KEY team=mail' },
  'key untag': { args: 'KEY team' },
  'key description': { args: 'KEY Letters' },
  'key public-key': { args: 'KEY', kind: 'signing' },
  'key import': {
    args: 'DIR/material --key KEY',
    kind: 'imported',
    after: 'call DeleteImportedKeyMaterial {"KeyId":"ARN"}',
  },
  'key alias add': { args: 'KEY spare', after: 'key alias remove PLACE:alias/spare' },
  'key delete': { args: 'KEY', after: 'key delete ARN --cancel;key enable ARN' },
};
const FOR_CLIENTS = ['encrypt', 'decrypt', 'sign', 'verify', 'call'];
/** They take an HSM key, a proxy's key, and a file. */
const NO_KMS_KEY = ['cluster discard-unknown', 'xks check', 'user sign-token'];
/** It only filters the log, which has all regions. */
const WITHOUT_REGION = 'audit tail';

const listAll = (command: Command): Command[] => [command, ...command.commands.flatMap(listAll)];
const takesKey = ({ options, registeredArguments }: Command): boolean =>
  [...options, ...registeredArguments].some((parameter) => parameter.name() === 'key');

test('the table has every command that takes a key', async () => {
  const commands = listAll(await loadProgram([])).filter(takesKey);
  const names = commands.map((command) => listPath(command).join(' '));
  expect([...names, 'call'].sort()).toEqual([...Object.keys(ROWS), ...NO_KMS_KEY].sort());
});

const formatPlace = ({ arn }: KeySummary): string => arn.replace(/:key\/.*/, '');

/** Each form, and whether it names the region. */
const FORMS: readonly (readonly [string, (key: KeySummary) => string, boolean])[] = [
  ['id', ({ id }) => id, false],
  ['alias', ({ aliases }) => `${aliases[0]}`, false],
  ['ARN', ({ arn }) => arn, true],
  ['alias ARN', (key) => `${formatPlace(key)}:${key.aliases[0]}`, true],
];

type Keys = Partial<Record<Kind, KeySummary>>;

/** Both regions get the same aliases, so a command that looks in the wrong one is noticed. */
async function createKeys({ json }: Installation, region: string): Promise<Keys> {
  const create = `key create --region ${region} --alias`;
  const { KeyMetadata } = await json(`call CreateKey {"Origin":"EXTERNAL"} --region ${region}`);
  return {
    symmetric: await json(`${create} app`),
    signing: await json(`${create} release --usage sign`),
    imported: await json(`key alias add ${KeyMetadata.Arn} own`),
  };
}

async function createInStore({ json, text }: Installation, region: string): Promise<Keys> {
  await text(`key-store create letters --region ${region}`);
  return { symmetric: await json('key create --key-store letters --alias stored') };
}

function formatLine(at: Installation, command: string, reference: string): string {
  const args = ROWS[command]?.args.replace('KEY', reference).replaceAll('DIR', at.home);
  return `${command} ${args}`;
}

async function undo(at: Installation, { after }: Row, key: KeySummary): Promise<void> {
  for (const step of after?.split(';') ?? []) {
    await at.text(step.replace('ARN', key.arn).replace('PLACE', formatPlace(key)));
  }
}

/** `call` sends its request as it was typed. */
const findConflictCode = (command: string): number => (command === 'call' ? 254 : 252);

const PLACES = [
  ['the default region', usual, createKeys, HOME_REGION],
  ['another region', usual, createKeys, FAR],
  ['a key store', usual, createInStore, HOME_REGION],
  ['a key store of another region, without a default cluster', bare, createInStore, FAR],
] as const;

const folders = new Map<Installation, Record<string, string>>();

beforeAll(async () => {
  for (const at of [usual, bare]) {
    writeFileSync(at.path('letter'), LETTER);
    writeFileSync(at.path('material'), randomBytes(32));
    await at.text(`cert issue --principal ${ROOT} --out ${at.path('client')}`);
    folders.set(at, { KEYSPAN_CLIENT_DIR: at.path('client') });
  }
});

describe.each(PLACES)('a key in %s', (_place, at, create, region) => {
  let keys: Keys = {};
  beforeAll(async () => {
    keys = await create(at, region);
  });

  const listUses = (commands: readonly string[]) =>
    commands.flatMap((command) => {
      const row = ROWS[command] as Row;
      const key = keys[row.kind ?? 'symmetric'];
      return key && !(key.keyStore && row.notInStore) ? [{ command, row, key }] : [];
    });

  // a key store changes nothing about a key's name, so a sample is enough there
  describe.each(create === createInStore ? sample(FORMS, 2) : FORMS)(
    'named by its %s',
    (_form, name, hasRegion) => {
      async function expectToWork(commands: readonly string[], env?: Record<string, string>) {
        for (const { command, row, key } of listUses(commands)) {
          const needsRegion = !hasRegion && region !== HOME_REGION;
          if (needsRegion && command === WITHOUT_REGION) continue;
          const line =
            formatLine(at, command, name(key)) + (needsRegion ? ` --region ${region}` : '');
          const { code, stdout, stderr } = await at.run(`${line} --json`, env);
          expect.soft(code, `${line}: ${stderr}`).toBe(0);
          if (code !== 0) continue;
          expect.soft(stdout, line).toContain(row.shows ?? key.arn);
          await undo(at, row, key);
        }
      }

      test('works with every command', () => expectToWork(Object.keys(ROWS)));

      test('works with a client folder', () => expectToWork(FOR_CLIENTS, folders.get(at)));
    },
  );

  test('is found from its ciphertext', async () => {
    const KeyId = keys.symmetric?.arn;
    await at.text(formatLine(at, 'encrypt', `${KeyId}`));
    expect(await at.text(`decrypt ${at.path('sealed')}`)).toBe(LETTER);
    const { CiphertextBlob } = await at.json(
      `call Encrypt {"KeyId":"${KeyId}","Plaintext":"aGk="}`,
    );
    const opened = await at.json(`call Decrypt ${JSON.stringify({ CiphertextBlob })}`);
    expect(opened).toMatchObject({ KeyId, Plaintext: 'aGk=' });
  });

  test('is not used if --region contradicts its ARN', async () => {
    const commands = Object.keys(ROWS).filter((command) => command !== WITHOUT_REGION);
    for (const { command, key } of listUses(commands)) {
      const line = `${formatLine(at, command, key.arn)} --region sa-east-1`;
      const { code, stderr } = await at.run(line);
      expect.soft(stderr, line).toContain(`is in ${region}, but --region names sa-east-1.`);
      expect.soft(code, line).toBe(findConflictCode(command));
    }
  });
});

describe('regions stay apart', () => {
  const { text, json, run, failure, path, daemon } = usual;
  const encrypt = (key: string): string => formatLine(usual, 'encrypt', key);
  const decrypt = `decrypt ${path('sealed')}`;
  let far: KeySummary;
  let near: KeySummary;
  beforeAll(async () => {
    far = await json(`key create --alias twin --alias only-far --region ${FAR}`);
    near = await json('key create --alias twin');
  });

  test('for a bare name', async () => {
    expect(await failure(encrypt(far.id))).toMatch(/^NotFoundException/);
    expect((await run(encrypt('only-far'))).stderr).toMatch(/not found[^]*--region/);
    await text(encrypt('twin'));
    expect(await text(`${decrypt} --key ${near.arn}`)).toBe(LETTER);
  });

  test('for the alias that decrypt must insist on', async () => {
    await text(encrypt(far.arn));
    expect((await run(`${decrypt} --key twin`)).code).toBe(254);
  });

  test('if an option contradicts the ciphertext or the account', async () => {
    await text(encrypt(far.arn));
    expect(await failure(`${decrypt} --region ${HOME_REGION}`)).toMatch(
      /^KeyspanUsage: The ciphertext's key is in eu-west-1, but --region names us-east-1/,
    );
    expect((await run(`${decrypt} --key ${near.arn}`)).code).toBe(254);
    expect((await run(`key show ${far.arn} --account 444455556666`)).stderr).toContain(
      'but --account names 444455556666',
    );
  });

  test('for a client folder, which cannot look up the key of a ciphertext', async () => {
    await text(encrypt(far.arn));
    expect((await run(decrypt, folders.get(usual))).stderr).toContain('add --region');
    expect(await text(`${decrypt} --region ${FAR}`, folders.get(usual))).toBe(LETTER);
  });

  test('for replicas, of which decrypt prefers that of the default region', async () => {
    const { arn, id } = await json(`key create --multi-region --region ${FAR}`);
    await text(encrypt(arn));
    await text(`call ReplicateKey {"KeyId":"${arn}","ReplicaRegion":"${HOME_REGION}"}`);
    await text(`key disable ${id} --region ${HOME_REGION}`);
    expect(await failure(decrypt)).toMatch(/^DisabledException/);
    expect(await text(`${decrypt} --region ${FAR}`)).toBe(LETTER);
    expect(await text(`key delete ${id} --region ${HOME_REGION}`)).toContain(
      `keyspan key delete ${arn.replace(FAR, HOME_REGION)} --cancel`,
    );
  });

  test('at the endpoints', async () => {
    const endpoints = (await daemon.status()).endpoints.websocket;
    await using client = await KeyspanClient.connect({ endpoints, ...daemon.pems() });
    await expect(client.kms.describeKey(far.arn)).rejects.toMatchObject({
      code: 'NotFoundException',
    });
  });
});
