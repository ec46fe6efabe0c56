import type { ComponentChildren } from 'preact';
import { useId, useState } from 'preact/hooks';
import type { XksCredentialDocument } from '../../../protocol/keyspan/xks-actions.js';
import { TextField, useField } from '../components/fields.js';
import { Mark } from '../components/status.js';
import type { Proxy } from './store-actions.js';

/** A real file has about 200 bytes. */
const FILE_MAX_BYTES = 65_536;

/** What KMS accepts, as each field says it. */
const RULES: Readonly<Record<keyof Proxy, readonly [RegExp, string]>> = {
  endpoint: [
    /^https:\/\/[a-zA-Z0-9.-]+(:\d{1,5})?$/,
    'Write https:// and a host name, with a port if you need one, and no slash after it.',
  ],
  path: [
    /^(\/[\w/-]+)?\/kms\/xks\/v\d{1,2}$/,
    'A path begins with / and ends in /kms/xks/v1. It has only letters, digits, /, _ and -.',
  ],
  accessKeyId: [/^[A-Z2-7]{20,30}$/, 'An id has 20 to 30 characters: A to Z, and 2 to 7.'],
  secret: [
    /^[a-zA-Z0-9/+=]{43,64}$/,
    'A secret has 43 to 64 characters: letters, digits, /, + and =, but no spaces.',
  ],
};

/** Splits a proxy's URL as KMS wants it. A URL without an endpoint is only a path. */
function splitProxyUrl(url: string): Pick<Proxy, 'endpoint' | 'path'> {
  const [, endpoint = '', path = ''] = /^(\w+:\/\/[^/]*)?(.*)$/s.exec(url) ?? [];
  return { endpoint, path };
}

interface ProxyFieldOptions {
  readonly needsCredential: boolean;
  /** a field that precedes them */
  readonly first?: ComponentChildren;
  /** whether the endpoint cannot be changed, as while the store is connected */
  readonly isFixed?: boolean;
}

/**
 * The fields that describe an XKS proxy, and what has been entered.
 * @param url the initial endpoint and path
 */
export function useProxyFields(
  url: string,
  { needsCredential, first, isFixed }: ProxyFieldOptions,
): { proxy: Proxy; fields: ComponentChildren } {
  const initial = splitProxyUrl(url);
  const [endpoint, path] = [useField(initial.endpoint), useField(initial.path)];
  const [accessKeyId, secret] = [useField(), useField()];
  const fill = (file: XksCredentialDocument): void => {
    path.onInput(file.XksProxyUriPath);
    accessKeyId.onInput(file.XksProxyAuthenticationCredential.AccessKeyId);
    secret.onInput(file.XksProxyAuthenticationCredential.RawSecretAccessKey);
  };
  const required = needsCredential || accessKeyId.value !== '' || secret.value !== '';
  const credential = { required, ...(!required && { placeholder: 'unchanged' }) };
  const proxy = {
    endpoint: isFixed ? initial.endpoint : endpoint.value.trim(),
    path: path.value.trim(),
    accessKeyId: accessKeyId.value.trim(),
    secret: secret.value,
  };
  const check = (name: keyof Proxy) => {
    const [pattern, message] = RULES[name];
    return { problem: proxy[name] !== '' && !pattern.test(proxy[name]) && message };
  };
  const fields = (
    <>
      <div class="fields">
        {first}
        {!isFixed && (
          <TextField
            label="Proxy endpoint"
            placeholder="https://HOST"
            required
            {...check('endpoint')}
            {...endpoint}
          />
        )}
        <CredentialFile onRead={fill} />
      </div>
      <div class="fields">
        <TextField label="URI path" required {...check('path')} {...path} />
        <TextField
          label="Access key id"
          {...credential}
          {...check('accessKeyId')}
          {...accessKeyId}
        />
        <TextField
          label="Secret access key"
          type="password"
          {...credential}
          {...check('secret')}
          {...secret}
        />
      </div>
    </>
  );
  return { proxy, fields };
}

/** Reads the proxy configuration file that AWS's console takes, in the browser. */
function CredentialFile({ onRead }: { onRead: (file: XksCredentialDocument) => void }) {
  const [isInvalid, setInvalid] = useState(false);
  const id = useId();
  const read = async (file: File | undefined): Promise<void> => {
    const parsed = file && (await parseFile(file).catch(() => undefined));
    setInvalid(Boolean(file) && !parsed);
    if (parsed) onRead(parsed);
  };
  return (
    <div class="field">
      <label for={id}>Fill in the rest from a file</label>
      <input id={id} type="file" onChange={(event) => void read(event.currentTarget.files?.[0])} />
      {isInvalid && (
        <span role="alert">
          <Mark tone="bad">
            The file must be JSON with XksProxyUriPath and XksProxyAuthenticationCredential.
          </Mark>
        </span>
      )}
    </div>
  );
}

async function parseFile(file: File): Promise<XksCredentialDocument | undefined> {
  const parsed = JSON.parse(await file.slice(0, FILE_MAX_BYTES).text()) as XksCredentialDocument;
  const { AccessKeyId, RawSecretAccessKey } = parsed.XksProxyAuthenticationCredential;
  const values: unknown[] = [parsed.XksProxyUriPath, AccessKeyId, RawSecretAccessKey];
  return values.every((value) => typeof value === 'string') ? parsed : undefined;
}
