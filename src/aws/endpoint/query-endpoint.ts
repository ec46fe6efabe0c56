import type { IncomingMessage } from 'node:http';
import type { Call } from '../../core/call.js';
import { deadlineIn, within } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/system/log.js';
import { extractQuery, readHeaders } from '../../protocol/aws/canonical-request.js';
import type { AccessKeys } from '../../auth/callers/credentials.js';
import { verifySignature } from '../../auth/callers/sigv4.js';
import { readQuery, type QueryParameters } from '../../protocol/aws/query.js';
import { ec2Error, ec2Result } from './ec2-response.js';
import { readSigningName } from './other-services.js';
import { loggedError, type AwsAnswer } from './response.js';
import { toAwsCaller, readOrigin, type AwsCaller, type AwsQueryService } from './service.js';
import { queryError, queryResult } from './query-response.js';
import type { QueryResult } from './query-service.js';
import { refuseRemotePage } from './web-page.js';

export interface QueryEndpointOptions {
  readonly services: readonly AwsQueryService[];
  readonly keys: AccessKeys;
  /** real time in milliseconds since 1970 */
  readonly real: () => number;
  readonly log: Logger;
}

interface VerifiedRequest {
  readonly service: AwsQueryService;
  readonly action: string;
  readonly parameters: QueryParameters;
  readonly caller: AwsCaller;
}

/** The XML namespace for errors when a request names no known service. */
const NO_NAMESPACE = 'https://iam.amazonaws.com/doc/2010-05-08/';

/** Serves AWS's Query protocol, where the `Version` parameter selects the service. */
export class QueryEndpoint {
  readonly #options: QueryEndpointOptions;

  constructor(options: QueryEndpointOptions) {
    this.#options = options;
  }

  /**
   * @param body undefined if it was too large
   * @param isFull whether the limit on concurrent requests has been reached
   * @param refused called if the request is rejected before it reaches a service
   */
  async answer(
    request: IncomingMessage,
    body: Uint8Array | undefined,
    parts: { requestId: string; isFull: boolean; refused: (error: unknown) => void },
  ): Promise<AwsAnswer> {
    const { requestId } = parts;
    let namespace = NO_NAMESPACE;
    // EC2's clients must also be able to read errors that occur before the service is known
    let isEc2 = readSigningName(readHeaders(request.rawHeaders), request.url ?? '') === 'ec2';
    try {
      const { service, action, parameters, caller } = this.#admit(request, body, parts);
      ({ namespace } = service);
      isEc2 = service.signingName === 'ec2';
      const operations = await service.load();
      const deadline = deadlineIn(LIMITS.request_timeout_ms);
      const call: Call = { requestId, deadline };
      const work = operations.perform(action, parameters, caller, call);
      const result = (await within(work, deadline, action)) as QueryResult;
      return (isEc2 ? ec2Result : queryResult)(result, { action, namespace, requestId });
    } catch (error) {
      const answered = loggedError(error, this.#options.log, requestId);
      return (isEc2 ? ec2Error : queryError)(answered, { namespace, requestId });
    }
  }

  #admit(
    request: IncomingMessage,
    body: Uint8Array | undefined,
    { isFull, refused }: { isFull: boolean; refused: (error: unknown) => void },
  ): VerifiedRequest {
    try {
      if (!body) throw new KeyspanError('RequestEntityTooLargeException');
      if (isFull) throw new KeyspanError('ThrottlingException', 'Rate exceeded');
      return this.#read(request, body);
    } catch (error) {
      refused(error);
      throw error;
    }
  }

  /** Verifies the signature before anything else, so that unauthenticated callers learn nothing. */
  #read(request: IncomingMessage, body: Uint8Array): VerifiedRequest {
    const { services, keys, real } = this.#options;
    const { method = '', url = '', rawHeaders, socket } = request;
    const headers = readHeaders(rawHeaders);
    refuseRemotePage(headers);
    const parameters = readQuery(extractQuery(url), body);
    const version = parameters.get('Version');
    const service = services.find((one) => one.version === version);
    const { key, region } = verifySignature(
      { method, target: url, headers, body },
      { keys, service: service?.signingName, nowMs: real() },
    );
    const action = parameters.get('Action') ?? '';
    if (!service) {
      const message = `Could not find operation ${action.slice(0, 128)} for this version`;
      throw new KeyspanError('UnknownOperationException', message);
    }
    return {
      service,
      action,
      parameters,
      caller: toAwsCaller(key, region, readOrigin(socket, headers)),
    };
  }
}
