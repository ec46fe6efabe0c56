import { KeyspanError } from '../../core/errors.js';
import { withKind } from '../../core/errors/detail.js';
import { tryOr } from '../../core/fallback.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { HsmFields, HsmResults } from '../../protocol/hsm/frames.js';
import type { Session } from '../authority/authority.js';
import { KEY_RECORD_VERSION, type KeyRecord } from '../authority/records.js';
import type { Hsm } from '../state/hsm.js';
import { mask, openSecret, sealSecret } from '../state/masking.js';
import { proveSecret } from '../state/proofs.js';
import type { Mount } from './mount.js';

/**
 * Seals a partition's file, so that it can be replicated and stored like a key. Its record names
 * the partition and the file.
 * @throws KeyspanError HsmBusy if the file is too large
 */
export function sealFile(
  hsm: Hsm,
  session: Session,
  mount: Mount,
  { file, keyId, stamp }: HsmFields<'partition-seal'>,
): HsmResults['partition-seal'] {
  const content = mount.directory.read(file);
  const limit = LIMITS.partition_file_max_bytes;
  if (content.length > limit) {
    throw new KeyspanError(
      'HsmBusy',
      `a token object has at most ${limit} bytes`,
      withKind('hsm-full'),
    );
  }
  const proof = proveSecret(content, keyId);
  const record: KeyRecord = {
    version: KEY_RECORD_VERSION,
    id: keyId,
    revision: 1,
    kind: 'partition-file',
    owner: session.username,
    sharedWith: [],
    label: `${mount.serial}/${file}`,
    ...(stamp !== undefined && { stamp }),
    usage: { encrypt: false, decrypt: false },
    proof,
  };
  const { masking } = hsm;
  return { masked: mask(masking, record, sealSecret(masking, content, keyId)), proof };
}

/**
 * Decrypts this HSM's copies of a partition's files.
 * @returns in `lacking`, the files that are missing, unreadable or of another partition
 */
export function openFiles(
  hsm: Hsm,
  serial: string,
  keyIds: readonly HsmKeyId[],
): { files: [name: string, content: Buffer][]; lacking: HsmKeyId[] } {
  const files: [string, Buffer][] = [];
  const lacking: HsmKeyId[] = [];
  for (const id of keyIds) {
    const sealed = hsm.member.secrets.get(id);
    const [owner, name = ''] = sealed?.record.label.split('/') ?? [];
    const isOwn = sealed?.record.kind === 'partition-file' && owner === serial;
    const content = isOwn && tryOr(() => openSecret(hsm.masking, sealed.blob, id), undefined);
    if (content) files.push([name, content]);
    else lacking.push(id);
  }
  return { files, lacking };
}
