/** A shell command that sends one request to KMS, without retries or a time limit. */
export const curlKms = (action: string, body: string): string =>
  `curl -sf -o /dev/null "$AWS_ENDPOINT_URL" -H 'X-Amz-Target: TrentService.${action}' ` +
  `-d '${body}' ` +
  '-H "Content-Type: application/x-amz-json-1.1" --aws-sigv4 "aws:amz:$AWS_REGION:kms" ' +
  '${AWS_SESSION_TOKEN:+-H "X-Amz-Security-Token: $AWS_SESSION_TOKEN"} ' +
  '-u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY"';
