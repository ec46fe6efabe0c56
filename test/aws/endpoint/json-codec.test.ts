import { expect, test } from 'vitest';
import { ERRORS, isInternal, KeyspanError, type ErrorCode } from '../../../src/core/errors.js';
import { EC2_ERRORS } from '../../../src/core/errors/ec2.js';
import { jsonError } from '../../../src/aws/endpoint/json-codec.js';

const REQUEST = { requestId: 'one' };

test.each<[ErrorCode, number, object]>([
  ['CloudHsmInvalidRequestException', 400, { Message: 'why' }],
  ['CloudHsmAccessDeniedException', 400, { Message: 'why' }],
  ['CloudHsmInternalFailureException', 500, { Message: 'why' }],
  ['UnrecognizedClientException', 400, { message: 'why' }],
  ['ValidationException', 400, { message: 'why' }],
  ['AccessDeniedException', 400, { Message: 'why' }],
  ['UnsupportedOperationException', 400, { message: 'why' }],
  ['NotFoundException', 400, { message: 'why' }],
  ['AlreadyExistsException', 400, { message: 'why' }],
  ['DisabledException', 400, { message: 'why' }],
  ['DryRunOperationException', 400, { message: 'why' }],
  ['KMSInvalidStateException', 400, { message: 'why' }],
  ['ThrottlingException', 400, { message: 'why' }],
  ['KMSInternalException', 500, { message: 'why' }],
  ['KeyUnavailableException', 500, { message: 'why' }],
  ['DependencyTimeoutException', 503, { message: 'why' }],
  ['RequestEntityTooLargeException', 413, { message: 'why' }],
  ['InternalFailure', 500, { message: 'why' }],
])('%s', (code, status, fields) => {
  const answer = jsonError(new KeyspanError(code, 'why'), REQUEST);
  expect({ status: answer.status, body: JSON.parse(answer.body as string) as object }).toEqual({
    status,
    body: { __type: code, ...fields },
  });
});

test('omits the message field of an error without a message', () => {
  const { status, body } = jsonError(new KeyspanError('InvalidCiphertextException', ''), REQUEST);
  expect([status, body]).toEqual([400, '{"__type":"InvalidCiphertextException"}']);
});

test('hides internal error codes from callers', () => {
  const shown = (Object.keys(ERRORS) as ErrorCode[]).filter((code) => !isInternal(code));
  const query = new Set<ErrorCode>([
    'DeleteConflict',
    'EntityAlreadyExists',
    'InvalidInput',
    'InvalidParameterValue',
    'NoSuchEntity',
    'PackedPolicyTooLarge',
    'PolicyNotAttachable',
    'UnmodifiableEntity',
    ...(Object.keys(EC2_ERRORS) as ErrorCode[]),
  ]);
  for (const code of shown) {
    if (!query.has(code)) expect(code).toMatch(/Exception$|^InternalFailure$/);
  }
});
