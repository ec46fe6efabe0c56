import { isKeyspanError } from '../../core/errors.js';
import { CKA, CKO } from '../../core/pkcs11.js';
import { RuleSet, type Breach } from '../../protocol/rules/cloudhsm-rules.js';
import { hasFlag, isKeyClass, type FlagName } from '../../protocol/hsm/objects.js';
import type { P11Attribute } from '../../protocol/p11/attributes.js';
import { hasNote } from '../../protocol/p11/call-notes.js';
import { CALLS_WITHOUT_SESSION, type P11CallName } from '../../protocol/p11/calls.js';
import type { MechanismInfo, Profile } from '../../protocol/p11/mechanism-table.js';
import { MECHANISM_USES, type MechanismUse } from '../../protocol/p11/mechanism-uses.js';
import type { P11Mechanism } from '../../protocol/p11/mechanism.js';
import { RELAYED_CALLS } from '../../protocol/p11/relayed-calls.js';
import { P11Failure } from '../failure.js';
import { findIvLosingClient } from '../lost-iv.js';
import { JCE_CALLS } from '../server/calls/jce-calls.js';
import { findClient } from '../server/cloudhsm/refusal.js';
import { Template } from '../server/template.js';
import type { FinishedCall } from '../trace/tracer.js';
import { attempt } from './attempt.js';
import { findAnsweringProfile, findSession, readNewFlags } from './caller.js';
import { KnownObjects, type KnownObject, type ObjectHistory } from './known-objects.js';
import { checkMechanism } from './mechanism-rules.js';
import { checkCurve, checkReading, checkSearch } from './object-rules.js';
import { OperationCheck } from './operation-check.js';
import { checkDefaultsInSearch } from './search-rules.js';
import { SessionCheck } from './session-check.js';
import { checkCreation } from './template-rules.js';
import { checkFunction, LOGIN_DETECTORS, LoginHistory } from './token-rules.js';
import { TokenUse } from './token-use.js';
import { HandleCheck } from './handle-check.js';
import type { ObjectCounts } from './object-counts.js';

/** A promise stands for breaches that depend on an object which is still being read. */
type Results = readonly (readonly Breach[] | Promise<readonly Breach[]>)[];

const asksForPrivateKeys = (template: readonly P11Attribute[]): boolean =>
  template.some(({ type, value }) => type === CKA.CLASS && value === CKO.PRIVATE_KEY);

function checkUse(key: KnownObject | undefined, use: MechanismUse): Breach[] {
  if (key?.flags === undefined || hasFlag(key.flags, use.toLowerCase() as FlagName)) return [];
  return [
    {
      rule: 'default-use',
      subject: `using a key that was created without CKA_${use}=true`,
      reason: `CKA_${use} is false by default on CloudHSM`,
      advice: `Set CKA_${use} to true in the template that creates the key.`,
    },
  ];
}

interface CheckOptions {
  readonly isFips: boolean;
  readonly history: ObjectHistory;
  /** saves comparing each search with the known keys, which never finds a refusal */
  readonly skipsSearchResults?: boolean;
  /** for a watched program's forked child that still has its parent's state */
  readonly fork: { readonly parent: ApplicationCheck | undefined; readonly at: number } | undefined;
}

/** Checks the calls of one application, and keeps the state needed to check its later calls. */
export class ApplicationCheck {
  /** the rules that the application would get on CloudHSM; only their breaches count */
  readonly rules: RuleSet;
  readonly #profile: Profile;
  readonly #isJce: boolean;
  readonly #skipsSearchResults: boolean;
  readonly #objects: KnownObjects;
  readonly #operations: OperationCheck;
  readonly #logins = new LoginHistory();
  readonly #sessions: SessionCheck;
  readonly #tokens: TokenUse;
  readonly #handles = new HandleCheck();
  readonly #counts: ObjectCounts;

  constructor(
    application: FinishedCall['application'],
    { isFips, history, fork, skipsSearchResults = false }: CheckOptions,
  ) {
    const { cloudHsm: options } = application.options;
    const client = findClient(options);
    this.rules = new RuleSet({ client, isFips, options });
    this.#profile = findAnsweringProfile(application);
    this.#isJce = client === 'jce';
    this.#skipsSearchResults = skipsSearchResults;
    this.#objects = new KnownObjects(history);
    this.#counts = history.counts;
    if (fork?.parent) this.#objects.inherit(fork.parent.#objects, fork.at);
    this.#sessions = new SessionCheck({ isWatchedChild: fork !== undefined });
    this.#tokens = new TokenUse(this.#sessions);
    this.#operations = new OperationCheck(this.rules);
  }

  /** @param test the name of the running test, if it is known */
  check(finished: FinishedCall, test?: string): Results {
    const { call, refusal } = finished.request;
    if (call === undefined) return [];
    const saved = this.#handles.check(call, finished);
    // it follows C_InitToken, which empties a token but has no session to identify it by
    if (call === 'C_InitPIN') this.#counts.clear(finished);
    const unsupported = this.#isJce && JCE_CALLS[call] ? undefined : checkFunction(call);
    if (unsupported) {
      this.#objects.addUnjudged(finished);
      return [[unsupported], this.#tokens.check(call, finished, test)];
    }
    if (refusal !== undefined) return [];
    return [
      saved,
      checkMigration(finished),
      this.#sessions.check(call, finished),
      this.#tokens.check(call, finished, test),
      ...this.#checkInSession(call, finished),
    ];
  }

  #checkInSession(call: P11CallName, finished: FinishedCall): Results {
    const { application, request, result } = finished;
    const { args } = request;
    if (this.#logins.isRepeatedLogout(finished)) return [[{ rule: 'logout-without-login' }]];
    if (CALLS_WITHOUT_SESSION.has(call)) return [];
    const handle = args[0] as number;
    const session = findSession(application, handle);
    if (call === 'C_Login') {
      const [, user, pin] = args as [number, number, Uint8Array | null];
      return [this.rules.find(LOGIN_DETECTORS, { label: session?.label, user, pin })];
    }
    const lacksLogin = result.values !== undefined && session?.hasUser === false;
    const hasParentsLogin =
      session?.hasParentsLogin === true || this.#sessions.hasParentsLogin(handle);
    return [
      lacksLogin ? checkWithoutLogin(call, args) : [],
      hasParentsLogin && needsLogin(call) ? [{ rule: 'fork-login' }] : [],
      ...this.#checkArguments(call, finished, { lacksLogin }),
    ];
  }

  #checkArguments(
    call: P11CallName,
    finished: FinishedCall,
    { lacksLogin }: { readonly lacksLogin: boolean },
  ): Results {
    const { request, result } = finished;
    const object = request.args[1] as number;
    switch (call) {
      case 'C_CreateObject':
        return [this.#checkCreation(call, undefined, finished)];
      case 'C_FindObjectsInit':
        return this.#checkSearch(finished);
      case 'C_FindObjects':
        this.#objects.noteFound(finished, (one) => this.#sessions.isOpen(one));
        return [];
      case 'C_DestroyObject':
        return [this.#objects.destroy(finished)];
      case 'C_Logout':
        if (result.values) this.#objects.logOut(finished);
        return [];
      case 'C_SetAttributeValue': {
        const judge = (known: KnownObject | undefined): Breach[] =>
          known?.class === 'certificate' ? [] : [{ rule: 'change-key', subject: call }];
        return [this.#objects.use(finished, object, judge)];
      }
      case 'C_GetAttributeValue': {
        const judge = (known: KnownObject | undefined): Breach[] => {
          if (!known) return [];
          const read = checkReading(known, (result.values?.[0] ?? []) as P11Attribute[]);
          const isHidden = lacksLogin && isKeyClass(known.class);
          return isHidden ? [{ rule: 'hidden-before-login' }, ...read] : read;
        };
        return [this.#objects.use(finished, object, judge)];
      }
      default: {
        const use = MECHANISM_USES[call];
        return use
          ? this.#checkUse(call, use, finished)
          : [this.#operations.checkStep(call, finished)];
      }
    }
  }

  #checkSearch(finished: FinishedCall): Results {
    const search = finished.request.args[1] as P11Attribute[];
    if (this.#skipsSearchResults) return [checkSearch(search)];
    const keys = this.#objects.listSearchable(finished, (one) => this.#sessions.isOpen(one));
    const differing = attempt(() => checkDefaultsInSearch(new Template(search), keys));
    return [
      this.#profile === 'softhsm' ? [] : checkSearch(search),
      differing instanceof P11Failure ? [] : differing,
    ];
  }

  /** Checks a call that has a mechanism. */
  #checkUse(call: P11CallName, use: MechanismUse, finished: FinishedCall): Results {
    const { request, result } = finished;
    const mechanism = request.args[1] as P11Mechanism | null;
    // skip a C_WrapKey that only queries the length, because the real call follows
    if (!mechanism || (call === 'C_WrapKey' && typeof result.values?.[0] === 'number')) return [];
    const { info, breaches } = checkMechanism({
      ...mechanism,
      use,
      rules: this.rules,
      profile: this.#profile,
      ivLosingClient: findIvLosingClient(finished.application, request),
      hasGeneratedIv: hasNote(request.notes, 'GENERATED_IV'),
    });
    if (result.values) this.#operations.start(call, finished, info);
    const { objects = [], effect } = RELAYED_CALLS[call] ?? {};
    const judgeKey = (key: KnownObject | undefined): readonly Breach[] => {
      if (info) return checkUse(key, use);
      return key?.hasForeignCurve ? [] : breaches;
    };
    // the first is the key of the mechanism, and the second the key that it wraps
    const keys = objects.map((at, i) =>
      this.#objects.use(finished, request.args[at] as number, i === 0 ? judgeKey : () => []),
    );
    if (info) {
      const creation = effect === 'create' ? this.#checkCreation(call, info, finished) : [];
      return [breaches, ...keys, creation];
    }
    this.#objects.addUnjudged(finished);
    if (keys.length > 0) return keys;
    const curve = call === 'C_GenerateKeyPair' && checkPairCurve(request.args);
    return [curve ? [curve] : breaches];
  }

  #checkCreation(
    call: P11CallName,
    info: MechanismInfo | undefined,
    finished: FinishedCall,
  ): readonly Breach[] {
    const { args } = finished.request;
    const hasSameDefaults = this.#profile === 'cloudhsm';
    const { rules } = this;
    const real = readNewFlags(finished.application, finished.result.values?.at(-1));
    const isExtractable = real.get(CKA.EXTRACTABLE) === true;
    const { breaches, objects } = checkCreation({
      call,
      args,
      info,
      rules,
      hasSameDefaults,
      isExtractable,
    });
    const duplicates = this.#objects.add(finished, objects);
    const isReadOnly = this.#sessions.isReadOnly(args[0] as number);
    const all = [...breaches, ...duplicates, ...this.#counts.add(finished, objects)];
    return isReadOnly ? [{ rule: 'read-only-session' }, ...all] : all;
  }
}

function checkPairCurve(args: readonly unknown[]): Breach | undefined {
  const publicKey = attempt(() => new Template(args[2] as P11Attribute[]));
  return publicKey instanceof P11Failure ? undefined : checkCurve(publicKey);
}

const checkMigration = ({ result }: FinishedCall): Breach[] =>
  !result.values && isKeyspanError(result.error, 'HsmWritesLimited')
    ? [{ rule: 'limited-write' }]
    : [];

function needsLogin(call: P11CallName): boolean {
  const { effect, objects = [] } = RELAYED_CALLS[call] ?? {};
  return effect === 'create' || objects.length > 0 || call === 'C_FindObjectsInit';
}

function checkWithoutLogin(call: P11CallName, args: readonly unknown[]): Breach[] {
  const { effect, objects = [] } = RELAYED_CALLS[call] ?? {};
  if (effect === 'create' || effect === 'change') {
    return [{ rule: 'login-required', subject: 'changing objects without a login' }];
  }
  if (MECHANISM_USES[call] && objects.length > 0) {
    return [{ rule: 'login-required', subject: 'using a key without a login' }];
  }
  const isSearch = call === 'C_FindObjectsInit' && asksForPrivateKeys(args[1] as P11Attribute[]);
  return isSearch ? [{ rule: 'search-before-login' }] : [];
}
