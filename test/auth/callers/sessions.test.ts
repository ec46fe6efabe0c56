import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { parsePrincipal } from '../../../src/auth/principal.js';
import { Sessions } from '../../../src/auth/callers/sessions.js';
import { InstallationKey, Sealer } from '../../../src/store/sealed.js';

const SESSION = parsePrincipal('arn:aws:sts::111122223333:assumed-role/reader/one');
const NARROW = '{"Version":"2012-10-17","Statement":[]}';

interface Scene {
  readonly sessions: Sessions;
  readonly state: { nowMs: number; id: string | undefined };
}

function scene(sealer = new Sealer(new InstallationKey(randomBytes(32)))): Scene {
  const state: Scene['state'] = { nowMs: 1_800_000_000_000, id: 'AROA1' };
  const sessions = new Sessions({ sealer, real: () => state.nowMs, findId: () => state.id });
  return { sessions, state };
}

const begin = (sessions: Sessions, policies: string[] = [NARROW]) =>
  sessions.issue({
    principal: SESSION,
    session: { of: 'AROA1', policies, policyArns: [], tags: new Map([['team', 'blue']]) },
    durationSeconds: 900,
  });

const refusal = (work: () => unknown): unknown => {
  try {
    return work();
  } catch (error) {
    return error;
  }
};

describe('temporary credentials', () => {
  test('are found by their id and token, also by another daemon of the installation', () => {
    const sealer = new Sealer(new InstallationKey(randomBytes(32)));
    const { sessions } = scene(sealer);
    const given = begin(sessions);
    expect(given.accessKeyId).toMatch(/^ASIA[A-Z2-7]{16}$/);
    expect(given.secretAccessKey).toHaveLength(40);
    expect(given.expiresAtMs).toBe(1_800_000_900_000);
    for (const one of [sessions, scene(sealer).sessions]) {
      const key = one.find(given.accessKeyId, given.sessionToken);
      expect(Buffer.from(key?.secret ?? []).toString()).toBe(given.secretAccessKey);
      expect(key?.principal).toMatchObject({
        arn: SESSION.arn,
        session: { of: 'AROA1', policies: [NARROW], tags: new Map([['team', 'blue']]) },
      });
      // the principal must be the same object, because caches are keyed by its identity
      expect(one.find(given.accessKeyId, given.sessionToken)?.principal).toBe(key?.principal);
    }
  });

  test('issued by an earlier release are still found', () => {
    const path = new URL('../../vectors/session-token.json', import.meta.url);
    const given = JSON.parse(readFileSync(path, 'utf8')) as Record<string, string>;
    const sealing = Buffer.from(given['installationKey'] ?? '', 'hex');
    const { sessions } = scene(new Sealer(new InstallationKey(sealing)));
    const key = sessions.find(given['accessKeyId'] ?? '', given['sessionToken'] ?? '');
    expect(Buffer.from(key?.secret ?? []).toString()).toBe(given['secretAccessKey']);
    expect(key?.principal.session).toEqual({
      of: 'AROA1',
      policies: [],
      policyArns: [],
      issuedAtMs: 1_800_000_000_000,
      tags: new Map([['team', 'blue']]),
    });
  });

  test('reveal nothing in their token', () => {
    const { sessionToken, secretAccessKey } = begin(scene().sessions);
    const bytes = Buffer.from(sessionToken, 'base64');
    for (const secret of [secretAccessKey, 'reader', 'blue']) {
      expect(bytes.includes(secret)).toBe(false);
    }
  });

  test('expire on time, to the millisecond', () => {
    const { sessions, state } = scene();
    const { accessKeyId, sessionToken, expiresAtMs } = begin(sessions);
    state.nowMs = expiresAtMs - 1;
    expect(sessions.find(accessKeyId, sessionToken)).toBeDefined();
    state.nowMs = expiresAtMs;
    for (const again of [1, 2]) {
      expect(
        refusal(() => sessions.find(accessKeyId, sessionToken)),
        String(again),
      ).toMatchObject({
        code: 'ExpiredTokenException',
        message: 'The security token included in the request is expired',
      });
    }
  });

  test('are not found with a wrong token', () => {
    const { sessions } = scene();
    const { accessKeyId, sessionToken } = begin(sessions);
    const other = begin(sessions);
    const flipped = Buffer.from(sessionToken, 'base64');
    flipped[40] = (flipped[40] ?? 0) ^ 1;
    const wrong = [
      '',
      'x',
      `${sessionToken}x`,
      ` ${sessionToken}`,
      sessionToken.slice(0, -4),
      flipped.toString('base64'),
      other.sessionToken,
    ];
    for (const token of wrong) expect(sessions.find(accessKeyId, token), token).toBeUndefined();
    expect(sessions.find(other.accessKeyId, sessionToken)).toBeUndefined();
    expect(scene().sessions.find(accessKeyId, sessionToken)).toBeUndefined();
    // even while the correct token is cached
    expect(sessions.find(accessKeyId, sessionToken)).toBeDefined();
    expect(sessions.find(accessKeyId, `${sessionToken}x`)).toBeUndefined();
  });

  test('become invalid when their principal is deleted, even if its name is reused', () => {
    const { sessions, state } = scene();
    const { accessKeyId, sessionToken } = begin(sessions);
    for (const [id, found] of [
      ['AROA1', true],
      [undefined, false],
      ['AROA2', false],
    ] as const) {
      state.id = id;
      expect(sessions.find(accessKeyId, sessionToken) !== undefined).toBe(found);
    }
  });

  test('are refused if their token would be too long for a header', () => {
    const { sessions } = scene();
    const long = refusal(() => begin(sessions, ['x'.repeat(4_096)]));
    expect(long).toMatchObject({ code: 'PackedPolicyTooLarge' });
  });
});

test('a token carries all that restricts its session, and is padded on request', () => {
  const { sessions } = scene();
  const session = {
    of: 'AROA1',
    policies: [NARROW],
    policyArns: ['arn:aws:iam::aws:policy/ReadOnlyAccess'],
    tags: new Map([['team', '']]),
    transitive: ['team'],
    sourceIdentity: 'alice',
  };
  const request = { principal: SESSION, session, durationSeconds: 900, minimumTokenBytes: 2_000 };
  const { accessKeyId, sessionToken } = sessions.issue(request);
  expect(sessionToken).toHaveLength(2_000);
  expect(sessions.find(accessKeyId, sessionToken)?.principal.session).toMatchObject(session);
});

describe('an explanation without credentials', () => {
  test('uses the policies of the newest session, even if an older one was used since', () => {
    const { sessions, state } = scene();
    const older = begin(sessions, []);
    state.nowMs += 1;
    begin(sessions);
    sessions.find(older.accessKeyId, older.sessionToken);
    expect(sessions.asCaller(SESSION).session?.policies).toEqual([NARROW]);
  });

  test.each([
    ['has expired', { nowMs: 1_800_000_900_000 }],
    ['belongs to a deleted role', { id: 'AROA2' }],
  ])('assumes a new session if the last one %s', (_, change) => {
    const { sessions, state } = scene();
    begin(sessions);
    Object.assign(state, change);
    const unrestricted = { of: state.id, policies: [], policyArns: [] };
    expect(sessions.asCaller(SESSION).session).toMatchObject(unrestricted);
  });

  test.each([
    ['role/reader', 'AROA1'],
    ['user/alice', undefined],
  ])('gives %s a session of %s', (name, id) => {
    const principal = parsePrincipal(`arn:aws:iam::111122223333:${name}`);
    expect(scene().sessions.asCaller(principal).session?.of).toBe(id);
  });
});
