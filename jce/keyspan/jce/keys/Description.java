package keyspan.jce.keys;

import com.amazonaws.cloudhsm.jce.provider.AesKey;
import com.amazonaws.cloudhsm.jce.provider.CloudHsmPrivateKey;
import com.amazonaws.cloudhsm.jce.provider.CloudHsmPublicKey;
import com.amazonaws.cloudhsm.jce.provider.CloudHsmRsaPrivateCrtKey;
import com.amazonaws.cloudhsm.jce.provider.CloudHsmSecretKey;
import com.amazonaws.cloudhsm.jce.provider.EcPrivateKey;
import com.amazonaws.cloudhsm.jce.provider.EcPublicKey;
import com.amazonaws.cloudhsm.jce.provider.RsaPublicKey;
import java.util.Objects;
import keyspan.jce.bridge.CKA;
import keyspan.jce.bridge.CKO;
import keyspan.jce.bridge.Template;
import keyspan.jce.bridge.Token;

/** What the cluster tells about a key. */
public final class Description {
  final Token token;
  final long handle;
  final Template attributes;

  /** Null for an object that is not a key of a kind that the provider knows. */
  final Family family;

  Description(Token token, long handle) {
    this.token = token;
    this.handle = handle;
    attributes =
        token.use(
            session ->
                session.getAttributes(
                    handle,
                    CKA.CLASS,
                    CKA.KEY_TYPE,
                    CKA.LABEL,
                    CKA.VALUE_LEN,
                    CKA.CHECK_VALUE,
                    CKA.PARAMETER_SET,
                    CKA.PUBLIC_KEY_INFO,
                    CKA.ENCRYPT,
                    CKA.DECRYPT,
                    CKA.WRAP,
                    CKA.UNWRAP,
                    CKA.SIGN,
                    CKA.VERIFY,
                    CKA.DERIVE));
    Object type = attributes.get(CKA.KEY_TYPE);
    family = Family.find(candidate -> Objects.equals(candidate.number, type)).orElse(null);
  }

  HsmKey toKey() {
    boolean isPublic = attributes.get(CKA.CLASS).equals(CKO.PUBLIC_KEY);
    switch (family) {
      case RSA:
        return isPublic ? new RsaPublicKey(this) : new CloudHsmRsaPrivateCrtKey(this);
      case EC:
        return isPublic ? new EcPublicKey(this) : new EcPrivateKey(this);
      case ED25519:
      case ML_DSA:
        return isPublic ? new CloudHsmPublicKey(this) : new CloudHsmPrivateKey(this);
      case AES:
        return new AesKey(this);
      default:
        return new CloudHsmSecretKey(this);
    }
  }
}
