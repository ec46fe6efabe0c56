import type { DirectoryMount, SlotCall } from '../../cluster/partitions/directory-mount.js';
import type { UserDirectory } from '../../cluster/partitions/user-directory.js';
import { isKeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { CKF, CKR } from '../../core/pkcs11.js';
import { TOKEN_LABEL_BYTES } from '../../protocol/hsm/partition-frames.js';
import type { P11Args, P11Values } from '../../protocol/p11/calls.js';
import type { SoftHsmHandshake } from '../../protocol/p11/softhsm-configuration.js';
import { P11Failure, fail } from '../failure.js';
import { DirectorySlots } from './directory-slots.js';
import { findMechanismInfos } from './mechanism-cache.js';
import { TokenApplication, type TokenApplicationOptions } from './token-application.js';
import type { ServedToken } from './token-instance.js';
import type { TokenCall } from './token-session.js';

const NO_DIRECT_USE = "other processes can change the keys in a user's directory";

/** by the name of their connection, which a child process gives to inherit their state */
const applications = new Map<string, DirectoryApplication>();

/**
 * An application that has loaded Keyspan in SoftHSM2's place. SoftHSM2 also answers its calls about
 * slots and tokens (see src/cluster/partitions/DESIGN.md).
 */
export class DirectoryApplication extends TokenApplication {
  readonly #directory: UserDirectory;
  readonly #slots = new DirectorySlots();
  /** the tokens on which it has opened sessions, by the application's slot id */
  readonly #tokens = new Map<number, ServedToken>();
  /** the last answers to C_GetTokenInfo and C_GetMechanismList, by the application's slot id */
  readonly #tokenInfos = new Map<number, P11Values<'C_GetTokenInfo'>>();
  readonly #mechanisms = new Map<number, readonly number[]>();
  readonly #name: string;

  constructor(
    options: TokenApplicationOptions,
    directory: UserDirectory,
    { name, parent }: SoftHsmHandshake,
  ) {
    super(options);
    this.#directory = directory;
    this.#name = name;
    const original = applications.get(parent);
    applications.set(name, this);
    if (!original) return;
    this.#slots.inherit(original.#slots);
    this.inherit(original, (slot, { serial, info }) => this.#serve(slot, serial, info));
  }

  /** the token directory */
  get path(): string {
    return this.#directory.path;
  }

  /** @throws P11Failure GENERAL_ERROR, as SoftHSM2 does for any wrong configuration */
  async initialize(): Promise<void> {
    try {
      await this.#directory.run('shared', (mount) => this.#slots.follow(mount));
    } catch (error) {
      if (!isKeyspanError(error, 'HsmDeviceError')) throw error;
      const { path } = this.#directory;
      const reason = `SoftHSM2 cannot open the token directory ${path}, or a setting is wrong`;
      throw fail('GENERAL_ERROR', reason);
    }
  }

  override getInfo(): Promise<P11Values<'C_GetInfo'>> {
    return this.#call({ call: 'C_GetInfo', slot: 0 }) as Promise<P11Values<'C_GetInfo'>>;
  }

  override perform(request: TokenCall): unknown {
    const { call, args } = request;
    const [slot, number] = args as [number, number];
    switch (call) {
      case 'C_GetSlotList':
        return this.#run('shared', (mount) => this.#slots.list(mount, number));
      case 'C_GetSlotInfo':
        return this.#call({ call, slot });
      case 'C_GetTokenInfo':
        return this.#readTokenInfo(slot);
      case 'C_GetMechanismList':
        return this.#listMechanisms(slot, number);
      case 'C_GetMechanismInfo':
        return this.#describeMechanism(slot, number);
      case 'C_InitToken2':
        return this.#initToken(request);
      case 'C_DirectUse':
        throw fail('FUNCTION_REJECTED', NO_DIRECT_USE);
      case 'C_InitToken':
        throw fail('FUNCTION_NOT_SUPPORTED');
      default:
        return super.perform(request);
    }
  }

  override end(): void {
    applications.delete(this.#name);
    this.#directory.close();
    super.end();
  }

  protected override async findToken(slot: number): Promise<ServedToken | undefined> {
    const known = this.#tokens.get(slot);
    if (known) return known;
    const info = this.#tokenInfos.get(slot) ?? (await this.#readTokenInfo(slot));
    const [label, , , serial, flags] = info;
    if ((flags & CKF.TOKEN_INITIALIZED) === 0) return undefined;
    return this.#tokens.get(slot) ?? this.#serve(slot, serial, { label, flags });
  }

  /** SoftHSM2 keeps this token's files and flags itself, so there is nothing to commit. */
  #serve(slot: number, serial: string, info: ServedToken['info']): ServedToken {
    const directory = this.#directory;
    const token: ServedToken = {
      serial,
      info,
      incarnation: 0,
      wrongPinFlags: 0,
      get host() {
        return directory.host?.id;
      },
      findSlot: () => this.#slots.toNative(slot),
      readVersion: (file) => directory.readVersion(serial, file),
      hold: () => directory.hold(),
      run: (access, work) => this.#run(access, work),
      alone: (task) => directory.alone(task),
    };
    this.#tokens.set(slot, token);
    return token;
  }

  async #readTokenInfo(slot: number): Promise<P11Values<'C_GetTokenInfo'>> {
    const info = (await this.#call({
      call: 'C_GetTokenInfo',
      slot,
    })) as P11Values<'C_GetTokenInfo'>;
    this.#tokenInfos.set(slot, info);
    return info;
  }

  async #listMechanisms(slot: number, capacity: number): Promise<readonly unknown[]> {
    const values = await this.#call({ call: 'C_GetMechanismList', slot, number: capacity });
    if (Array.isArray(values[0])) this.#mechanisms.set(slot, values[0] as number[]);
    return values;
  }

  #describeMechanism(slot: number, type: number): readonly unknown[] | Promise<readonly unknown[]> {
    const ask = () => this.#call({ call: 'C_GetMechanismInfo', slot, number: type });
    // the list shows that the slot exists, and that the configuration allows the mechanism
    const member = this.#mechanisms.get(slot)?.includes(type) && this.#directory.host;
    if (!member) return ask();
    const known = findMechanismInfos(member);
    return known.get(type) ?? ask().then((info) => (known.set(type, info), info));
  }

  async #initToken({ args, body }: TokenCall): Promise<[]> {
    const [slot, given] = args as P11Args<'C_InitToken2'>;
    // one byte more than SoftHSM2 allows is enough for its error
    const pin = given && { pin: given.subarray(0, LIMITS.partition_pin_max_bytes + 1) };
    // the parsed label has lost what follows a NUL
    const label = body.subarray(-TOKEN_LABEL_BYTES);
    const fields = { call: 'C_InitToken', label, ...pin } as const;
    await this.#run('exclusive', async (mount) => {
      const { rv, values } = await mount.callSlots({ ...fields, slot: this.#slots.toNative(slot) });
      if (rv !== CKR.OK) throw new P11Failure(rv);
      this.#slots.fill(slot, values[0] as string);
      this.#tokens.delete(slot);
      this.#tokenInfos.delete(slot);
    });
    return [];
  }

  #call(call: SlotCall): Promise<readonly unknown[]> {
    return this.#run('shared', async (mount) => {
      const slot = this.#slots.toNative(call.slot);
      const { rv, values } = await mount.callSlots({ ...call, slot });
      if (rv !== CKR.OK) throw new P11Failure(rv);
      return values;
    });
  }

  #run<T>(
    access: Parameters<UserDirectory['run']>[0],
    work: (mount: DirectoryMount) => Promise<T>,
  ): Promise<T> {
    return this.#directory.run(access, async (mount) => {
      await this.#slots.follow(mount);
      return await work(mount);
    });
  }
}
