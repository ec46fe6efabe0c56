// A search that finds nothing succeeds, and the program fails later with an error of its own.
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { PKCS11_CREATIONS } from '../../protocol/keyspan/drill/call-kinds.js';
import type { TracedCall, TraceFields } from '../../protocol/keyspan/pkcs11-trace.js';
import type { P11Attribute } from '../../protocol/p11/attributes.js';
import { describeProgram } from '../../protocol/p11/frames.js';
import type { ObservedApplication } from '../observed-application.js';
import type { CallResult, ObservedRequest } from '../server/application.js';
import { nameFunction } from './describe-call.js';
import { describeTemplate } from './describe-values.js';
import { hasWantedNames, isName, listTemplates, SessionObjects } from './session-objects.js';

interface EmptySearch {
  readonly template: TraceFields;
  readonly call: TracedCall;
}

/**
 * Keeps the last searches for a label or an id that found nothing. Other searches are left out,
 * because libraries list each class of objects when they start.
 */
export class EmptySearches {
  /** the templates of the searches that have returned no result yet, by application and session */
  readonly #begun = new BoundedMap<TraceFields>(LIMITS.p11_trace_searches_max);
  readonly #empty = new BoundedMap<EmptySearch>(LIMITS.p11_last_refusals_max);
  readonly #sessionObjects = new SessionObjects();

  /** the C_FindObjectsInit of each, oldest first */
  get calls(): TracedCall[] {
    return Array.from(this.#empty.values(), ({ call }) => call);
  }

  /** Takes note of a call that has succeeded. */
  note(application: ObservedApplication, request: ObservedRequest, result: CallResult): void {
    if (request.call === 'C_FindObjectsInit') this.#begin(application, request);
    else if (request.call === 'C_FindObjects') this.#noteResult(application, request, result);
    else if (request.call === 'C_DestroyObject')
      this.#sessionObjects.noteDestruction(application, request);
    else if (PKCS11_CREATIONS.test(nameFunction(request))) {
      this.#sessionObjects.noteCreation(application, request, result);
      if (this.#empty.size > 0) this.#forgetCreated(request);
    }
  }

  #begin({ id }: ObservedApplication, { args }: ObservedRequest): void {
    const [session, template] = args as [number, P11Attribute[] | undefined];
    // the request's bytes are valid only until the next call
    if (template?.some(isName)) this.#begun.set(`${id} ${session}`, describeTemplate(template));
    else this.#begun.delete(`${id} ${session}`);
  }

  #noteResult(
    application: ObservedApplication,
    request: ObservedRequest,
    result: CallResult,
  ): void {
    const [session, capacity] = request.args as [number, number];
    const template = this.#begun.get(`${application.id} ${session}`);
    if (!template) return;
    this.#begun.delete(`${application.id} ${session}`);
    const found = result.values?.[0];
    // without a buffer, the reply has the number of objects
    const isEmpty = Array.isArray(found) ? found.length === 0 && capacity > 0 : found === 0;
    if (!isEmpty) return;
    const call = {
      time: new Date().toISOString(),
      application: application.id,
      ...describeProgram(application.program),
      function: 'C_FindObjectsInit',
      arguments: { session, template },
      results: {},
      rv: 'CKR_OK',
      reason: `the search found nothing. ${this.#advise(application, session, template)}`,
    };
    const id = JSON.stringify([call.pid, template]);
    this.#empty.delete(id);
    this.#empty.set(id, { template, call });
  }

  #advise(application: ObservedApplication, session: number, template: TraceFields): string {
    if (isLoggedOut(application, session)) {
      return 'The session is not logged in, so it sees no private objects';
    }
    if (this.#sessionObjects.isLost(application, template)) {
      return (
        'An object with this label or id was created as a session object, which ends with its ' +
        'session and is hidden from other processes. To keep it, set CKA_TOKEN to true'
      );
    }
    const { CKA_LABEL: label } = template;
    if (typeof label === 'string' && (label.endsWith('\0') || label !== label.trimEnd())) {
      return 'The label ends with a NUL byte or white space, which must match too';
    }
    return 'Check each attribute, the token, and whether this user can see the object';
  }

  /** Programs often look for a key in order to create it if it is missing. */
  #forgetCreated(request: ObservedRequest): void {
    const templates = listTemplates(request);
    const created = templates.map((template) => describeTemplate(template.filter(isName)));
    for (const [id, { template }] of this.#empty) {
      if (created.some((names) => hasWantedNames(names, template))) this.#empty.delete(id);
    }
  }
}

function isLoggedOut(application: ObservedApplication, session: number): boolean {
  if (!application.softHsm) return application.isLoggedIn?.(session) === false;
  const state = application.softHsm.findSession(session);
  return state !== undefined && state.user === undefined;
}
