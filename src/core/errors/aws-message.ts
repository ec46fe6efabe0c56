// Users' tests assert on AWS's messages, which often say less than ours. An error can have both.

/** The property is not enumerable, so logs and users' programs see the error as without it. */
export function attachAwsMessage(error: Error, awsMessage: unknown): void {
  if (typeof awsMessage === 'string') {
    Object.defineProperty(error, 'awsMessage', { value: awsMessage });
  }
}

/** The text that a caller of AWS's API gets for an error. */
export const getAwsMessage = (error: {
  readonly message: string;
  readonly awsMessage?: string | undefined;
}): string => error.awsMessage ?? error.message;
