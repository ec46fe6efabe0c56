package keyspan.jce.keys;

import com.amazonaws.cloudhsm.jce.jni.exception.InternalException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import keyspan.jce.bridge.CKA;
import keyspan.jce.bridge.CKR;
import keyspan.jce.bridge.CallFailure;
import keyspan.jce.bridge.Session;
import keyspan.jce.bridge.Template;
import keyspan.jce.bridge.Token;

/** Creates, finds and changes keys. */
public final class Keys {
  private Keys() {}

  /** Runs a call that creates a key. */
  public static HsmKey create(Token token, Function<Session, Long> call) {
    return load(token, token.change(call));
  }

  public static HsmKey load(Token token, long handle) {
    return new Description(token, handle).toKey();
  }

  public static List<HsmKey> find(Token token, Template template) {
    List<HsmKey> keys = new ArrayList<>();
    for (long handle : token.use(session -> session.find(template))) {
      try {
        Description description = new Description(token, handle);
        if (description.family != null) {
          keys.add(description.toKey());
        }
      } catch (InternalException e) {
        // another client may have deleted it since the search
        if (!CallFailure.refusal(e).is(CKR.OBJECT_HANDLE_INVALID)) {
          throw e;
        }
      }
    }
    return keys;
  }

  public static void setLabel(HsmKey key, String label) {
    key.token.change(
        session -> {
          session.setAttributes(key.handle(), Templates.withLabel(label));
          return null;
        });
  }

  /** Replaces a session key with a token key. Does nothing to a token key. */
  public static void persist(HsmKey key) {
    Token token = key.token;
    long handle = key.handle();
    if (token
        .use(session -> session.getAttributes(handle, CKA.TOKEN))
        .get(CKA.TOKEN)
        .equals(true)) {
      return;
    }
    token.moveKey(
        handle,
        token.change(session -> session.copyKey(handle, new Template().put(CKA.TOKEN, true))));
    token.change(
        session -> {
          session.destroyKey(handle);
          return null;
        });
  }
}
