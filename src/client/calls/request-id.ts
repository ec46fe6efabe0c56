// An error's request id is random, so comparisons must not see it, but logs must. Comparisons read
// only own properties, so the id is a getter of the prototype.
import { inspect } from 'node:util';

const requestIds = new WeakMap<Error, string>();
/** Each error has only one, so that serializers notice a circular reference. */
const listings = new WeakMap<Error, Error>();

export const setRequestId = (error: Error, id: string): void => void requestIds.set(error, id);

/** As members of the class, the two methods would be part of its type, which typed fakes lack. */
export function defineRequestId(prototype: Error): void {
  Object.defineProperties(prototype, {
    requestId: {
      get(this: Error) {
        return requestIds.get(this);
      },
      // an application that assigns an id gets an ordinary property
      set(this: Error, value: unknown) {
        requestIds.delete(this);
        const property = { value, configurable: true, enumerable: true, writable: true };
        Object.defineProperty(this, 'requestId', property);
      },
      // for loggers that use `for…in`, such as pino
      enumerable: true,
      configurable: true,
    },
    toJSON: { value: toJSON, configurable: true, writable: true },
    [inspect.custom]: { value: toListing, configurable: true, writable: true },
  });
}

/** @param key present only if the caller is `JSON.stringify` */
function toJSON(this: Error, key?: string): object {
  const listing = toListing.call(this);
  // a replacer must still get an Error
  if (key !== undefined) return listing;
  // libraries that serialize errors take this result in place of the fields that they would copy
  return { ...(listing as object), message: this.message, stack: this.stack };
}

/** Returns a copy of the error that has the request's id as an own property. */
function toListing(this: Error): Error {
  const requestId = requestIds.get(this);
  if (requestId === undefined) return this;
  const listing =
    listings.get(this) ?? (Object.create(Object.getPrototypeOf(this) as object) as Error);
  listings.set(this, listing);
  return Object.defineProperties(listing, {
    ...Object.getOwnPropertyDescriptors(this),
    // Node.js has a getter here, which works only on the original
    stack: { value: this.stack, configurable: true },
    requestId: { value: requestId, enumerable: true, configurable: true },
  });
}
