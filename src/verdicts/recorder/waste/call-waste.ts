import { LIMITS } from '../../../core/limits.js';
import { BoundedMap } from '../../../core/memo.js';
import { CKR, CKU } from '../../../core/pkcs11.js';
import { TestNames, type KitTests } from '../../../pkcs11/check/test-names.js';
import type { ObservedApplication as Application } from '../../../pkcs11/observed-application.js';
import type { FinishedCall } from '../../../pkcs11/trace/tracer.js';
import type { P11Attribute } from '../../../protocol/p11/attributes.js';
import type { P11CallName } from '../../../protocol/p11/calls.js';
import type { P11Mechanism } from '../../../protocol/p11/mechanism.js';
import { nameAttribute } from '../../../protocol/p11/names.js';
import { digestAttributes } from './keyed-digest.js';
import { ObjectIdentities } from './object-identities.js';
import { OpenResources } from './open-resources.js';
import { listCreated, OPERATIONS, type Operation } from './operations.js';
import { identifyProcess } from './process-ids.js';
import { RepeatedSetUp, type Search } from './repeated-set-up.js';
import { SessionPeaks } from './session-peaks.js';
import type { WasteList } from './waste-list.js';

/** What is known about an application within the current test. */
interface ApplicationState {
  /** shared by all connections of its process */
  readonly setUp: RepeatedSetUp;
  readonly resources: OpenResources;
  /** the searches in progress, by session */
  readonly searches: BoundedMap<Search>;
}

const CRITERIA_SHOWN = 6;

const findComponent = ({ options }: Application): string => options.cloudHsm?.component ?? 'pkcs11';

/** Whether Keyspan's JCE provider, or its OpenSSL engine or provider, has decided on the call. */
function isBridgeCall(application: Application, call: P11CallName): boolean {
  const component = findComponent(application);
  return component === 'jce' ? call === 'C_OpenSession' : component !== 'pkcs11';
}

function describeCriteria(template: readonly P11Attribute[]): string {
  const names = template.slice(0, CRITERIA_SHOWN).map(({ type }) => nameAttribute(type));
  if (template.length > names.length) names.push('…');
  return names.length === 0 ? 'for all objects' : `by {${names.join(', ')}}`;
}

const readSession = ({ args }: FinishedCall['request']): number => args[0] as number;

type Handler = (state: ApplicationState, finished: FinishedCall) => void;

const noteLogin: Handler = ({ setUp }, { request }) => {
  // a key with CKA_ALWAYS_AUTHENTICATE requires a login of another type for each operation
  if (request.args[1] === CKU.USER) setUp.logins.begin();
};

/** What the calls other than operations mean, if they succeed. */
const HANDLERS: { readonly [N in P11CallName]?: Handler } = {
  C_Initialize: ({ setUp }) => setUp.initializations.begin(),
  C_Finalize: ({ setUp }) => {
    setUp.initializations.end();
    setUp.logins.end();
  },
  C_Login: noteLogin,
  C_LoginUser: noteLogin,
  C_Logout: ({ setUp, resources }) => {
    setUp.logins.end();
    resources.destroyAllKeys();
  },
  C_OpenSession: ({ resources }, { request, result }) => {
    resources.openSession({
      session: result.values?.[0] as number,
      slot: request.args[0] as number,
    });
  },
  C_CloseSession: ({ setUp, resources }, { request }) => {
    setUp.logins.end();
    resources.closeSession(readSession(request));
  },
  C_CloseAllSessions: ({ setUp, resources }, { request }) => {
    setUp.logins.end();
    resources.closeAllSessions(request.args[0] as number);
  },
  C_DestroyObject: ({ resources }, { request }) => resources.destroyKey(request.args[1] as number),
  C_FindObjectsInit: ({ searches }, { request }) => {
    const [session, template] = request.args as [number, P11Attribute[]];
    const criteria = describeCriteria(template);
    searches.set(String(session), { template: digestAttributes(template), criteria, found: [] });
  },
  C_FindObjects: ({ searches }, { request, result }) => {
    const session = String(readSession(request));
    const found = searches.get(session)?.found;
    const handles = result.values?.[0];
    if (!found || !Array.isArray(handles)) return;
    if (found.length + handles.length > LIMITS.waste_values_max) searches.delete(session);
    else found.push(...(handles as number[]));
  },
  C_FindObjectsFinal: ({ setUp, searches }, { request }) => {
    const session = String(readSession(request));
    const search = searches.get(session);
    searches.delete(session);
    if (search) setUp.noteSearch(search);
  },
};

/** Finds wasteful habits in PKCS #11 calls. */
export class CallWaste {
  readonly #list: WasteList;
  readonly #testNames: TestNames;
  readonly #sessionPeaks: SessionPeaks;
  readonly #objects = new ObjectIdentities();
  readonly #processes = new BoundedMap<RepeatedSetUp>(LIMITS.waste_processes_max);
  readonly #applications = new WeakMap<Application, ApplicationState>();

  constructor(list: WasteList, tests: KitTests) {
    this.#list = list;
    this.#sessionPeaks = new SessionPeaks(list);
    this.#testNames = new TestNames(tests);
  }

  noteCall(finished: FinishedCall): void {
    const { application, request, rv } = finished;
    const { call, fault, refusal } = request;
    if (call === undefined || isBridgeCall(application, call)) return;
    if (rv !== CKR.OK && fault !== undefined) {
      this.#findState(application).setUp.noteFault();
      // the fault may have taken sessions and keys with it
      this.#applications.delete(application);
    }
    if (rv !== CKR.OK || refusal !== undefined) return;
    const operation = OPERATIONS[call];
    if (operation) this.#noteOperation(operation, finished);
    else HANDLERS[call]?.(this.#findState(application), finished);
    if (call === 'C_OpenSession') this.#sessionPeaks.noteNewSession(application);
    if (call === 'C_Finalize') this.#applications.delete(application);
  }

  #noteOperation(operation: Operation, finished: FinishedCall): void {
    const { noun, usesKey, templates } = operation;
    const [session, mechanism] = finished.request.args;
    // an Init without a mechanism cancels an operation
    if (mechanism === null) return;
    const state = this.#findState(finished.application);
    if (usesKey) this.#noteKeyUse(state, operation, finished);
    if (templates) this.#noteCreation(state, operation, finished);
    const { sessions, keys } = state.resources;
    sessions.noteUse(session as number, noun);
    sessions.noteOperation();
    keys.noteOperation();
  }

  #noteKeyUse(state: ApplicationState, { noun }: Operation, finished: FinishedCall): void {
    const { setUp, resources } = state;
    const { call, args } = finished.request;
    const [, mechanism, key] = args as [number, P11Mechanism, number];
    setUp.noteUse({
      mechanism: mechanism.type,
      key,
      isSessionKey: resources.hasKey(key),
      identify: (handle) => this.#objects.identify(finished, handle),
    });
    resources.keys.noteUse(key, noun);
    if (call === 'C_WrapKey') resources.keys.noteUse(args[3] as number, noun);
  }

  #noteCreation(
    { resources }: ApplicationState,
    operation: Operation,
    finished: FinishedCall,
  ): void {
    const created = listCreated(finished, operation);
    for (const { handle } of created) this.#objects.noteCreation(finished, handle);
    const keys = created.filter(({ isSessionKey }) => isSessionKey).map(({ handle }) => handle);
    resources.createKeys(keys, readSession(finished.request));
    for (const key of keys) resources.keys.noteUse(key, operation.noun);
  }

  #findState(application: Application): ApplicationState {
    const test = this.#testNames.find(application);
    const known = this.#applications.get(application);
    if (known && known.setUp.scope.test === test) return known;
    const setUp = this.#findSetUp(application, test);
    const state = {
      setUp,
      resources: new OpenResources(setUp.scope, this.#list),
      searches: new BoundedMap<Search>(LIMITS.p11_sessions_max),
    };
    this.#applications.set(application, state);
    return state;
  }

  #findSetUp(application: Application, test: string | undefined): RepeatedSetUp {
    const processId = identifyProcess(application);
    const known = this.#processes.get(processId);
    if (known && known.scope.test === test) return known;
    const { program, pid } = application.program ?? {};
    const isJava = program === 'java' || findComponent(application) === 'jce';
    const setUp = new RepeatedSetUp({ program, pid, test, isJava }, this.#list);
    this.#processes.set(processId, setUp);
    return setUp;
  }
}
