import { join } from 'node:path';
import { asBuffer } from '../../core/bytes.js';
import type { Deadline } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { encodeCbor } from '../../protocol/hsm/frame-codec.js';
import type { HsmFields, HsmResults } from '../../protocol/hsm/frames.js';
import type {
  CallOutcome,
  InstanceObject,
  NativeMechanismInfo,
} from '../../protocol/hsm/partition-frames.js';
import type { P11Values } from '../../protocol/p11/calls.js';
import { readRequest } from '../../protocol/p11/codec.js';
import { P11WireError } from '../../protocol/p11/wire.js';
import { WorkingDirectory } from '../token/instances/working-directory.js';
import type { Session } from '../authority/authority.js';
import type { DirectPerformer, HostedPartitions } from '../state/direct-uses.js';
import type { Hsm } from '../state/hsm.js';
import type { Instance } from './instance.js';
import { removeAfterExit } from '../../core/processes/janitor.js';
import { LibraryPool } from './library-pool.js';
import { Mount } from './mount.js';
import { listMechanisms, readInfo } from './native-slots.js';
import { openFiles, sealFile } from './sealed-files.js';

const PIECE_BYTES = LIMITS.p11_chunk_max_bytes;

/** Whether an outcome may be too large for a frame. Most have one short result, or none. */
function mayBeLarge({ values: [value], objects }: CallOutcome): boolean {
  if (value instanceof Uint8Array) return value.length > PIECE_BYTES;
  return Array.isArray(value) || objects !== undefined;
}

/** The partitions that this HSM serves (src/cluster/partitions/DESIGN.md). */
export class PartitionHost implements HostedPartitions {
  readonly #hsm: Hsm;
  #directory: string;
  readonly #pool: LibraryPool;
  readonly #mounts = new Map<number, Mount>();
  readonly #instances = new Map<number, Instance>();
  #lastId = 0;

  constructor(hsm: Hsm, directory: string) {
    this.#hsm = hsm;
    this.#directory = this.#claimFolder(directory);
    this.#pool = new LibraryPool(this.#directory);
  }

  /** The folder is for this process alone, because the next one may start before it is removed. */
  #claimFolder(directory: string): string {
    const folder = join(directory, this.#hsm.identity.boot);
    removeAfterExit(folder);
    return folder;
  }

  moveTo(directory: string): void {
    this.#directory = this.#claimFolder(directory);
    this.#pool.moveTo(this.#directory);
    this.discardDamaged();
  }

  describeLibrary(): HsmResults['partition-mechanisms'] {
    const directory = new WorkingDirectory(join(this.#directory, 'empty'), []);
    const { library, slot } = this.#pool.open(directory);
    try {
      const mechanisms = listMechanisms(library, slot).map((type) => [
        type,
        ...readInfo(library, 'C_GetMechanismInfo', [slot, type]).values,
      ]);
      const [, , , , version] = readInfo(library, 'C_GetInfo', []).values as P11Values<'C_GetInfo'>;
      return { mechanisms: mechanisms as unknown as NativeMechanismInfo[], version };
    } finally {
      this.#pool.release(library);
    }
  }

  open(session: Session, fields: HsmFields<'partition-open'>): HsmResults['partition-open'] {
    if (this.#mounts.size >= 2 * LIMITS.partitions_max) throw new KeyspanError('HsmBusy');
    const { serial, keyIds } = fields;
    const { files, lacking } = openFiles(this.#hsm, serial, keyIds);
    const lost = new Set(fields.lost);
    if (!lacking.every((file) => lost.has(file))) return { lacking };
    const id = ++this.#lastId;
    const directory = new WorkingDirectory(join(this.#directory, String(id)), files);
    const mount = new Mount({ serial, directory, owner: session.id }, this.#pool);
    mount.lacking = lacking;
    this.#mounts.set(id, mount);
    return { mount: id };
  }

  /** @throws KeyspanError HsmKeyNotFound if this HSM lacks a file */
  update(session: Session, { mount: id, keyIds, removed }: HsmFields<'partition-update'>): void {
    const mount = this.mount(session, id);
    mount.requireIdle();
    mount.directory.verifyListing();
    const { files: written, lacking } = openFiles(this.#hsm, mount.serial, keyIds);
    if (lacking.length > 0) throw new KeyspanError('HsmKeyNotFound');
    this.#addArrivals(mount);
    for (const file of [...written.map(([name]) => name), ...removed]) mount.revokeFile(file);
    mount.directory.update(written, removed);
  }

  /** Adds the files that were thought lost, but which a repair has since brought to this HSM. */
  #addArrivals(mount: Mount): void {
    const { files, lacking } = openFiles(this.#hsm, mount.serial, mount.lacking);
    const arrivals = files.filter(([name]) => !mount.directory.has(name));
    if (arrivals.length > 0) mount.directory.update(arrivals, []);
    mount.lacking = lacking;
  }

  findDamage(): string[] {
    return [...this.#mounts.values()].flatMap((mount) => {
      const damage = mount.findDamage();
      return damage === undefined
        ? []
        : `the working directory of token ${mount.serial}: ${damage}`;
    });
  }

  discardDamaged(): void {
    for (const mount of this.#mounts.values()) if (mount.findDamage()) mount.discard();
  }

  close(session: Session, id: number): void {
    this.mount(session, id);
    this.#close(id);
  }

  #close(id: number): void {
    const mount = this.#mounts.get(id);
    for (const [one, instance] of this.#instances) if (instance.mount === mount) this.#detach(one);
    this.#mounts.delete(id);
    mount?.close();
  }

  /** Closes the mounts of a session that has ended. */
  end(session: number): void {
    for (const [id, { owner }] of this.#mounts) if (owner === session) this.#close(id);
  }

  /** @throws KeyspanError HsmKeyNotFound */
  mount(session: Session, id: number): Mount {
    const mount = this.#mounts.get(id);
    if (mount?.owner !== session.id) throw new KeyspanError('HsmKeyNotFound');
    return mount;
  }

  /**
   * @throws KeyspanError HsmKeyNotFound; HsmBusy while the instance's partition is generating a key
   */
  instance(session: Session, id: number): Instance {
    const instance = this.#instances.get(id);
    if (instance?.mount.owner !== session.id) throw new KeyspanError('HsmKeyNotFound');
    instance.requireUsable();
    return instance;
  }

  seal(session: Session, fields: HsmFields<'partition-seal'>): HsmResults['partition-seal'] {
    return sealFile(this.#hsm, session, this.mount(session, fields.mount), fields);
  }

  attach(session: Session, { mount: id }: HsmFields<'partition-attach'>): number {
    const mount = this.mount(session, id);
    mount.requireIdle();
    mount.directory.verifyListing();
    this.#addArrivals(mount);
    this.#instances.set(++this.#lastId, mount.attach());
    return this.#lastId;
  }

  detach(session: Session, id: number): void {
    if (this.#instances.get(id)?.mount.owner === session.id) this.#detach(id);
  }

  #detach(id: number): void {
    const instance = this.#instances.get(id);
    this.#instances.delete(id);
    instance?.direct.end();
    instance?.mount.detach(instance);
  }

  call(
    session: Session,
    { instance: id, body, version, handles }: HsmFields<'partition-call'>,
    deadline: Deadline,
  ): HsmResults['partition-call'] | Promise<HsmResults['partition-call']> {
    const instance = this.instance(session, id);
    const [key = 0] = handles;
    const bytes = body ? asBuffer(body) : Buffer.concat(instance.transfers.get(key) ?? []);
    instance.transfers.delete(key);
    const request = decode(bytes, version);
    const outcome = instance.call(request, handles, deadline);
    if (outcome instanceof Promise || !mayBeLarge(outcome)) return outcome;
    const encoded = encodeCbor(outcome);
    if (encoded.length <= PIECE_BYTES) return outcome;
    instance.transfers.set(key, [encoded]);
    return { size: encoded.length };
  }

  listObjects(session: Session, id: number): InstanceObject[] {
    return this.instance(session, id).objects.listTokenObjects();
  }

  /** Receives one piece of a request that is too large for a frame. */
  upload(session: Session, fields: HsmFields<'partition-upload'>): void {
    const { transfers } = this.instance(session, fields.instance);
    const pieces = (fields.offset > 0 && transfers.get(fields.session)) || [];
    const isTooLarge = pieces.length * PIECE_BYTES > LIMITS.p11_body_max_bytes;
    if (isTooLarge || transfers.size > LIMITS.p11_streams_max) throw new KeyspanError('HsmBusy');
    transfers.set(fields.session, [...pieces, Buffer.from(fields.piece)]);
  }

  /** Returns one piece of an outcome that is too large for a frame. */
  download(session: Session, fields: HsmFields<'partition-download'>): Uint8Array {
    const { transfers } = this.instance(session, fields.instance);
    const [encoded = Buffer.alloc(0)] = transfers.get(fields.session) ?? [];
    const end = fields.offset + PIECE_BYTES;
    if (end >= encoded.length) transfers.delete(fields.session);
    return encoded.subarray(fields.offset, end);
  }

  /**
   * Returns the function that runs direct calls for the application with this ticket, or undefined
   * if the ticket is not valid.
   */
  findPerformer(ticket: string): DirectPerformer | undefined {
    const instance = [...this.#instances.values()].find(({ direct }) => direct.ticket === ticket);
    if (!instance) return undefined;
    return ({ init, request, permits }) =>
      instance.mount.isBusy ? undefined : instance.direct.perform(init, request, permits);
  }
}

function decode(
  ...[body, version]: Parameters<typeof readRequest>
): ReturnType<typeof readRequest> {
  try {
    return readRequest(body, version);
  } catch (error) {
    throw error instanceof P11WireError ? new KeyspanError('HsmBadFrame', error.message) : error;
  }
}
