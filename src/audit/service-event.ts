import { randomUUID } from 'node:crypto';

/** An action that KMS performs on a key automatically, without an API call. */
export interface ServiceEvent {
  readonly action: 'DeleteExpiredKeyMaterial' | 'DeleteKey' | 'RotateKey';
  readonly key: {
    readonly arn: string;
    readonly account: string;
    readonly region: string;
  };
  /** additional details for this kind of event, as in CloudTrail */
  readonly details?: Readonly<Record<string, string>> | undefined;
  /** for keys in custom key stores */
  readonly additional?: Readonly<Record<string, string>> | undefined;
}

const AWS_INTERNAL = 'AWS Internal';

/**
 * Builds a record in the format of CloudTrail's AWS service events ("Logging AWS KMS API calls with
 * AWS CloudTrail", DeleteKey and RotateKey), without its closing brace.
 * @param time the event time, with one-second precision
 */
export function serviceRecord(
  { action, key, details, additional }: ServiceEvent,
  time: string,
): string {
  const { arn, account, region } = key;
  const record = {
    eventVersion: '1.11',
    userIdentity: { accountId: account, invokedBy: AWS_INTERNAL },
    eventTime: time,
    eventSource: 'kms.amazonaws.com',
    eventName: action,
    awsRegion: region,
    sourceIPAddress: AWS_INTERNAL,
    userAgent: AWS_INTERNAL,
    requestParameters: null,
    responseElements: action === 'DeleteKey' ? { keyId: arn } : null,
    additionalEventData: additional,
    eventID: randomUUID(),
    readOnly: false,
    resources: [{ accountId: account, type: 'AWS::KMS::Key', ARN: arn }],
    eventType: 'AwsServiceEvent',
    managementEvent: true,
    recipientAccountId: account,
    serviceEventDetails: details,
    eventCategory: 'Management',
  };
  return JSON.stringify(record).slice(0, -1);
}
