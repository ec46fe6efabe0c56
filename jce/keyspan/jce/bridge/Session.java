package keyspan.jce.bridge;

/**
 * A PKCS #11 session, which one thread uses at a time. Each method is a whole operation in one
 * round trip, so nothing is left in the session, and an operation can be repeated in another.
 */
public final class Session {
  private static final int ANY_SIZE = Protocol.BODY_MAX;

  private final Bridge bridge;
  private final long handle;

  Session(Bridge bridge, long handle) {
    this.bridge = bridge;
    this.handle = handle;
  }

  public Ciphertext encrypt(Mechanism mechanism, long key, byte[] data) {
    Reply[] replies =
        bridge.call(init(Call.C_EncryptInit, mechanism, key), step(Call.C_Encrypt, data));
    return new Ciphertext(replies[1].bytes(), replies[0].array());
  }

  public byte[] decrypt(Mechanism mechanism, long key, byte[] data) {
    return call(init(Call.C_DecryptInit, mechanism, key).quiet(), step(Call.C_Decrypt, data))
        .bytes();
  }

  public byte[] sign(Mechanism mechanism, long key, byte[] data) {
    return call(init(Call.C_SignInit, mechanism, key).quiet(), step(Call.C_Sign, data)).bytes();
  }

  public boolean verify(Mechanism mechanism, long key, byte[] data, byte[] signature) {
    try {
      call(
          init(Call.C_VerifyInit, mechanism, key).quiet(),
          request(Call.C_Verify).bytes(data).bytes(signature));
      return true;
    } catch (CallFailure e) {
      if (e.is(CKR.SIGNATURE_INVALID, CKR.SIGNATURE_LEN_RANGE)) {
        return false;
      }
      throw e;
    }
  }

  public byte[] generateRandom(int length) {
    return call(request(Call.C_GenerateRandom).capacity(length)).bytes();
  }

  public long generateKey(Mechanism mechanism, Template template) {
    return call(request(Call.C_GenerateKey).mechanism(mechanism).template(template)).number();
  }

  /** Returns the handles of the public key and of the private key. */
  public long[] generateKeyPair(Mechanism mechanism, Template publicKey, Template privateKey) {
    Reply reply =
        call(
            request(Call.C_GenerateKeyPair)
                .mechanism(mechanism)
                .template(publicKey)
                .template(privateKey));
    return new long[] {reply.number(), reply.number()};
  }

  public long createKey(Template template) {
    return call(request(Call.C_CreateObject).template(template)).number();
  }

  public long copyKey(long key, Template changes) {
    return call(request(Call.C_CopyObject).number(key).template(changes)).number();
  }

  public Ciphertext wrapKey(Mechanism mechanism, long wrappingKey, long key) {
    Reply reply = call(init(Call.C_WrapKey, mechanism, wrappingKey).number(key).capacity(ANY_SIZE));
    return new Ciphertext(reply.bytes(), reply.array());
  }

  public long unwrapKey(
      Mechanism mechanism, long unwrappingKey, byte[] wrapped, Template template) {
    return call(init(Call.C_UnwrapKey, mechanism, unwrappingKey).bytes(wrapped).template(template))
        .number();
  }

  public long deriveKey(Mechanism mechanism, long baseKey, Template template) {
    return call(init(Call.C_DeriveKey, mechanism, baseKey).template(template)).number();
  }

  /** Returns the secret of ECDH. */
  public byte[] deriveSecret(Mechanism mechanism, long baseKey) {
    return call(init(Call.C_DeriveSecret, mechanism, baseKey)).bytes();
  }

  /** Returns a secret key's bytes, or a private key in PKCS #8, or null if that is not allowed. */
  public byte[] extractKey(long key) {
    try {
      return call(request(Call.C_ExtractKey).number(key)).bytes();
    } catch (CallFailure e) {
      if (e.is(CKR.KEY_UNEXTRACTABLE)) {
        return null;
      }
      throw e;
    }
  }

  public void destroyKey(long key) {
    call(request(Call.C_DestroyObject).number(key));
  }

  /** Returns those of the attributes that the key has. */
  public Template getAttributes(long key, int... types) {
    Request request = request(Call.C_GetAttributeValue).number(key);
    request.u32(types.length);
    for (int type : types) {
      request.u32(type).u32(ANY_SIZE);
    }
    return Template.read(call(request));
  }

  public void setAttributes(long key, Template changes) {
    call(request(Call.C_SetAttributeValue).number(key).template(changes));
  }

  public long[] find(Template template) {
    Request init = request(Call.C_FindObjectsInit).template(template).quiet();
    Request find = request(Call.C_FindObjects).capacity(ANY_SIZE / Long.BYTES);
    return bridge.call(init, find, request(Call.C_FindObjectsFinal))[1].numbers();
  }

  boolean isOpen() {
    try {
      call(request(Call.C_HasLogin));
      return true;
    } catch (CallFailure e) {
      return false;
    }
  }

  void logIn(byte[] pin) {
    call(request(Call.C_Login).number(CKU.USER).bytes(pin));
  }

  void logOut() {
    call(request(Call.C_Logout));
  }

  private Request request(Call call) {
    return new Request(call).number(handle);
  }

  private Request init(Call call, Mechanism mechanism, long key) {
    return request(call).mechanism(mechanism).number(key);
  }

  private Request step(Call call, byte[] data) {
    return request(call).bytes(data).capacity(ANY_SIZE);
  }

  /** Returns the reply to the last request. */
  private Reply call(Request... requests) {
    return bridge.call(requests)[requests.length - 1];
  }
}
