import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { asBuffer } from '../../core/bytes.js';
import { replaceAtomically } from '../../core/files/atomic-file.js';
import type { HsmId, HsmKeyId } from '../../core/ids.js';
import { decodeCbor, encodeCbor } from '../../protocol/hsm/frame-codec.js';
import { digestRecord, type DataObject, type KeyRecord } from '../authority/records.js';

/** What is known about a key on the token without reading its object. */
export interface KeyNote {
  readonly revision: number;
  /** the proof that a correct copy produces */
  readonly proof: Uint8Array;
  /** the record's digest; empty for a key's first record */
  readonly digest: Uint8Array;
}

const NO_DIGEST = new Uint8Array(0);

/** Builds the note for a key from its record. */
export function toKeyNote(record: KeyRecord): KeyNote {
  const { revision, proof } = record;
  return { revision, proof, digest: revision > 1 ? digestRecord(record) : NO_DIGEST };
}

/**
 * A summary of a token's content, written at a clean stop. Reading a key's record takes 60 µs and
 * each search takes 16 µs per object, which dominates startup when there are thousands of keys. If
 * the fingerprint shows that no file has changed, the next start uses the manifest and defers
 * reading each object until it is needed.
 */
export interface Manifest extends KeyNotes {
  /** the fingerprint of the token's files */
  readonly fingerprint: string;
}

export interface KeyNotes {
  /** the highest watermark among the records */
  readonly stamp: number;
  readonly keys: ReadonlyMap<HsmKeyId, KeyNote>;
  /** by application */
  readonly dataObjects: Readonly<Record<string, readonly DataObject[]>>;
}

/** The location of a manifest, and the secret needed to decrypt it. */
export interface ManifestLocation {
  readonly directory: string;
  readonly hsm: HsmId;
  /** the manifest's key is derived from it */
  readonly userPin: Uint8Array;
}

const FILE = 'manifest';
const VERSION = 1;
const PURPOSE = 'keyspan manifest v1';
const ID_BYTES = 16;
const PROOF_BYTES = 16;
const IV_BYTES = 12;
const TAG_BYTES = 16;

const deriveManifestKey = ({ userPin, hsm }: ManifestLocation): Uint8Array =>
  new Uint8Array(hkdfSync('sha256', userPin, hsm, PURPOSE, 32));
const buildAad = ({ hsm }: ManifestLocation): Buffer => Buffer.from(`${PURPOSE} ${hsm}`);

type Body = [
  fingerprint: string,
  stamp: number,
  ids: Uint8Array,
  revisions: number[],
  proofs: Uint8Array,
  digests: Uint8Array[],
  dataObjects: [application: string, objects: [string, number, Uint8Array][]][],
];

/**
 * Writes atomically, but without fsync, because losing a manifest only slows down the next start.
 */
export function writeManifest(location: ManifestLocation, manifest: Manifest): void {
  const { fingerprint, stamp, keys, dataObjects } = manifest;
  const notes = [...keys.values()];
  const body: Body = [
    fingerprint,
    stamp,
    Buffer.concat([...keys.keys()].map((id) => Buffer.from(id, 'hex'))),
    notes.map(({ revision }) => revision),
    Buffer.concat(notes.map(({ proof }) => proof)),
    notes.map(({ digest }) => digest),
    Object.entries(dataObjects).map(([name, objects]) => [
      name,
      objects.map(({ id, revision, body: bytes }) => [id, revision, bytes]),
    ]),
  ];
  const iv = randomBytes(IV_BYTES);
  const cipher = createCipheriv('aes-256-gcm', deriveManifestKey(location), iv).setAAD(
    buildAad(location),
  );
  const sealed = [cipher.update(encodeCbor(body)), cipher.final()];
  const file = Buffer.concat([Buffer.of(VERSION), iv, cipher.getAuthTag(), ...sealed]);
  const path = join(location.directory, FILE);
  replaceAtomically(path, file, { mode: 0o600 });
}

/** Returns undefined if there is no readable manifest for this fingerprint. */
export function readManifest(
  location: ManifestLocation,
  fingerprint: string,
): Manifest | undefined {
  try {
    const manifest = decode(open(location, readFileSync(join(location.directory, FILE))));
    return manifest.fingerprint === fingerprint ? manifest : undefined;
  } catch {
    return undefined;
  }
}

function open(location: ManifestLocation, file: Buffer): Buffer {
  if (file[0] !== VERSION) throw new Error('unsupported manifest version');
  const iv = file.subarray(1, 1 + IV_BYTES);
  const tag = file.subarray(1 + IV_BYTES, 1 + IV_BYTES + TAG_BYTES);
  const options = { authTagLength: TAG_BYTES };
  const decipher = createDecipheriv('aes-256-gcm', deriveManifestKey(location), iv, options);
  decipher.setAAD(buildAad(location)).setAuthTag(tag);
  const sealed = file.subarray(1 + IV_BYTES + TAG_BYTES);
  return Buffer.concat([decipher.update(sealed), decipher.final()]);
}

/** The content is not validated, because this HSM encrypted and authenticated it. */
function decode(bytes: Buffer): Manifest {
  const [fingerprint, stamp, ids, revisions, proofs, digests, dataObjects] = decodeCbor(
    bytes,
    'HsmBadRecord',
  ) as Body;
  const hex = asBuffer(ids).toString('hex');
  const keys = new Map<HsmKeyId, KeyNote>();
  for (const [at, revision] of revisions.entries()) {
    const id = hex.slice(at * 2 * ID_BYTES, (at + 1) * 2 * ID_BYTES) as HsmKeyId;
    const proof = proofs.subarray(at * PROOF_BYTES, (at + 1) * PROOF_BYTES);
    keys.set(id, { revision, proof, digest: digests[at] ?? NO_DIGEST });
  }
  const objects = dataObjects.map(([name, list]): [string, DataObject[]] => [
    name,
    list.map(([id, revision, body]) => ({ id, revision, body })),
  ]);
  return { fingerprint, stamp, keys, dataObjects: Object.fromEntries(objects) };
}
