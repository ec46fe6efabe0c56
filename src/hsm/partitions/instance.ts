import type { Deadline } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { CKF, CKM, CKO, CKR } from '../../core/pkcs11.js';
import {
  TOKEN_FILE,
  type CallOutcome,
  type FileChanges,
} from '../../protocol/hsm/partition-frames.js';
import type { HsmFields } from '../../protocol/hsm/frames.js';
import { attributeLength, type P11Attribute } from '../../protocol/p11/attributes.js';
import type { P11Arg, P11CallName } from '../../protocol/p11/calls.js';
import type { P11Request } from '../../protocol/p11/codec.js';
import type { P11Mechanism } from '../../protocol/p11/mechanism.js';
import {
  findParameterKey,
  mayWrite,
  RELAYED_CALLS,
  type RelayedCall,
} from '../../protocol/p11/relayed-calls.js';
import type { LibraryCopy } from '../token/instances/library-copy.js';
import { callMemory } from '../token/instances/native-memory.js';
import { CrashGuard } from './crash-guard.js';
import { DirectKeys } from './direct-keys.js';
import type { InstanceMount, TrackedFiles } from './instance-mount.js';
import { InstanceObjects, readSearch } from './instance-objects.js';
import type { OpenLibrary } from './library-pool.js';
import { WorkingCopies } from './working-copies.js';
import { callNative, callNativeInThread, refused } from './native-calls.js';

/** A call whose handles have been translated to those of the instance. */
interface Call {
  readonly name: P11CallName;
  readonly args: readonly P11Arg[];
  readonly effect: RelayedCall['effect'];
  readonly session: number;
  /** the first object among the arguments */
  readonly object: number;
  readonly writes: boolean;
}

const DSA_PARAMETER_GEN = 0x2000;
const DH_PKCS_PARAMETER_GEN = 0x2001;
const NO_MECHANISM = 0x7fff_ffff;
const TOKEN_INFO_BYTES = 208;

/** Whether the call may generate primes, which can take seconds. */
function isSlow({ name, args }: Call): boolean {
  const type = (args[1] as P11Mechanism | null)?.type;
  if (name === 'C_GenerateKey') return type === DSA_PARAMETER_GEN || type === DH_PKCS_PARAMETER_GEN;
  if (name !== 'C_GenerateKeyPair') return false;
  return type !== CKM.EC_KEY_PAIR_GEN && type !== CKM.EC_EDWARDS_KEY_PAIR_GEN;
}

/**
 * An allowance for what an object's file holds besides the template's values: other attributes,
 * padding and IVs.
 */
const FILE_OVERHEAD_BYTES = 4_096;

function isTooLarge(arg: P11Arg): boolean {
  if (!Array.isArray(arg)) return false;
  const bytes = (arg as P11Attribute[]).reduce((sum, { value }) => sum + attributeLength(value), 0);
  return bytes + FILE_OVERHEAD_BYTES > LIMITS.partition_file_max_bytes;
}

const countCreated = (name: P11CallName): number => (name === 'C_GenerateKeyPair' ? 2 : 1);

/** One application's use of one token in its private copy of SoftHSM2. */
export class Instance {
  readonly mount: InstanceMount;
  readonly library: LibraryCopy;
  readonly objects: InstanceObjects;
  readonly direct: DirectKeys;
  /** requests and outcomes that are too large for a frame, by session */
  readonly transfers = new Map<number, Buffer[]>();
  readonly slot: number;
  readonly #files: TrackedFiles;
  readonly #guard: CrashGuard;

  constructor(mount: InstanceMount, { library, slot }: OpenLibrary, files: TrackedFiles) {
    this.mount = mount;
    this.#files = files;
    this.library = library;
    this.slot = slot;
    // read-write, because a read-only session would prevent the security officer from logging in
    const openSession = (): number =>
      callNative(library, 'C_OpenSession', [slot, CKF.SERIAL_SESSION | CKF.RW_SESSION])
        .values[0] as number;
    const session = openSession();
    this.objects = new InstanceObjects(library, files.directory, session);
    this.#guard = new CrashGuard(library, session);
    const copies = new WorkingCopies(library, files.directory, session);
    this.direct = new DirectKeys({ library, session, openSession, copies, guard: this.#guard });
  }

  /** @throws KeyspanError HsmBusy while a key is generated; HsmKeyUnproven after damage */
  requireUsable(): void {
    this.mount.requireIdle();
    this.#files.directory.verify();
  }

  /** @returns the application's ticket */
  permitDirect(fields: HsmFields<'partition-direct'>): string {
    this.#files.directory.verifyListing();
    this.#verifyObjects([fields.key]);
    this.#catchUp();
    this.direct.permit(fields);
    return this.direct.ticket;
  }

  /**
   * @param handles the instance's handles, which replace those in the request: first the session,
   * then the objects
   * @param deadline when a key generation is given up
   */
  call(
    request: P11Request,
    handles: readonly number[],
    deadline: Deadline,
  ): CallOutcome | Promise<CallOutcome> {
    const call = this.#translate(request, handles);
    this.#verify(call, handles.slice(1));
    const refusal = this.#checkLimits(call) ?? this.#guard.check(call.name, call.args);
    if (refusal !== undefined) return this.#finish(call, refused(refusal));
    this.#prepare(call);
    if (!isSlow(call)) return this.#finish(call, callNative(this.library, call.name, call.args));
    const running = callNativeInThread(this.library, call.name, call.args);
    return this.mount.whileBusy(
      running.then((outcome) => this.#finish(call, outcome)),
      deadline,
    );
  }

  #translate({ call, args: given }: P11Request, handles: readonly number[]): Call {
    const relayed = call && RELAYED_CALLS[call];
    if (!relayed) throw new KeyspanError('HsmBadFrame', 'an instance does not answer this call');
    const [session = 0, object = 0] = handles;
    const args = [call === 'C_OpenSession' ? this.slot : session, ...given.slice(1)];
    for (const [i, position] of relayed.objects.entries()) args[position] = handles[i + 1] ?? 0;
    findParameterKey(call, args)?.writeBigUInt64LE(BigInt(handles[2] ?? 0));
    const name = call === 'C_DeriveKey2' ? 'C_DeriveKey' : call;
    const writes = mayWrite(name, args, this.objects.findFile(object) !== undefined);
    return { name, args, effect: relayed.effect, session, object, writes };
  }

  /** Checks the files that SoftHSM2 will use for a call, so that it never acts on damage. */
  #verify({ name, effect, writes }: Call, objects: readonly number[]): void {
    const { directory } = this.#files;
    if (name === 'C_FindObjectsInit') directory.verifyAll();
    if (writes) directory.verifyListing();
    if (effect === 'session') directory.verify([TOKEN_FILE]);
    this.#verifyObjects(objects);
  }

  #verifyObjects(handles: readonly number[]): void {
    this.#files.directory.verify(handles.flatMap((handle) => this.objects.findFile(handle) ?? []));
  }

  #checkLimits({ name, args, effect, writes }: Call): number | undefined {
    const { directory } = this.#files;
    if (writes && name !== 'C_DestroyObject' && !directory.hasFreeSpace) return CKR.DEVICE_MEMORY;
    if (writes && args.some(isTooLarge)) return CKR.DEVICE_MEMORY;
    if (effect !== 'create') return undefined;
    const count = writes ? directory.objectCount : this.objects.sessionObjectCount;
    return count + countCreated(name) > LIMITS.partition_objects_max
      ? CKR.DEVICE_MEMORY
      : undefined;
  }

  #prepare({ name, effect, object, writes }: Call): void {
    if (name === 'C_Logout') this.direct.revoke(() => true);
    if (effect === 'change') this.direct.revoke((key) => key === object);
    const file = effect === 'change' ? this.objects.findFile(object) : undefined;
    if (file !== undefined) this.#files.revokeFile(file);
    if (file !== undefined && name === 'C_DestroyObject')
      this.#files.directory.createLockFile(file);
    if (writes) this.#catchUp();
  }

  /**
   * Makes SoftHSM2 read the token again. If it wrote first, it would miss the objects that other
   * instances have created.
   */
  #catchUp(): void {
    using memory = callMemory;
    this.library.call('C_GetTokenInfo', [this.slot, memory.allocate(TOKEN_INFO_BYTES).address]);
  }

  /**
   * Adds to the outcome what the daemon needs to commit the call and to reproduce its effect on
   * another HSM.
   */
  #finish(call: Call, outcome: CallOutcome): CallOutcome {
    const { name, effect, session } = call;
    const changes = call.writes ? this.#findChanges(call, outcome) : undefined;
    const isDone = outcome.rv === CKR.OK;
    if (effect === 'operation') {
      const isActive = this.#isActive(session);
      this.#guard.note(name, call.args, { isDone, isActive });
      if (name !== 'C_FindObjectsInit' || !isDone) return { ...outcome, isActive };
      const found = readSearch(this.library, session).filter((one) => !this.direct.isCopy(one));
      return { ...outcome, isActive, objects: this.objects.describe(found) };
    }
    if (!isDone) return { ...outcome, changes };
    if (effect !== 'create') return { ...outcome, changes, invalidated: this.#invalidate(call) };
    const handles = outcome.values as readonly number[];
    const objects = handles.map((handle, i) => {
      const file = this.#findNewFile(handles.length === 1 ? undefined : i, changes);
      return this.objects.add(handle, { file, session });
    });
    return { ...outcome, changes, objects };
  }

  #invalidate({ name, session, object }: Call): readonly number[] {
    if (name === 'C_DestroyObject') return this.objects.forget([object]);
    if (name === 'C_Logout') return this.objects.forgetInvalid();
    if (name !== 'C_CloseSession') return [];
    this.#guard.forget(session);
    this.transfers.delete(session);
    const owned = this.objects.forgetSession(session);
    this.direct.revoke((key) => owned.includes(key));
    return owned;
  }

  /** @param half 0 for the public key of a pair, 1 for the private key */
  #findNewFile(half: number | undefined, changes: FileChanges | undefined): string | undefined {
    const wanted = half === 0 ? CKO.PUBLIC_KEY : CKO.PRIVATE_KEY;
    const { directory } = this.#files;
    return changes?.written.find(
      (file) => half === undefined || directory.readClass(file) === wanted,
    );
  }

  /** Finds the files that a call changed. Even a failed call can leave a file behind. */
  #findChanges({ name, effect, object }: Call, { rv }: CallOutcome): FileChanges | undefined {
    if (effect === 'pin') return rv === CKR.OK ? this.#files.noteTokenChange() : undefined;
    const { directory } = this.#files;
    const file = this.objects.findFile(object);
    const { added: written, removed } = directory.scan({
      added: effect === 'create' ? countCreated(name) : 0,
      removed: name === 'C_DestroyObject' ? file : undefined,
    });
    if (name === 'C_SetAttributeValue' && file !== undefined && rv === CKR.OK) {
      directory.accept(file);
      written.push(file);
    }
    return written.length + removed.length > 0 ? { written, removed } : undefined;
  }

  /**
   * Probes for an active operation with an invalid C_DigestInit. This works because SoftHSM2 checks
   * for an active operation before it validates the mechanism.
   */
  #isActive(session: number): boolean {
    using memory = callMemory;
    const mechanism = memory.words([NO_MECHANISM, 0, 0]).address;
    return this.library.call('C_DigestInit', [session, mechanism]) === CKR.OPERATION_ACTIVE;
  }
}
