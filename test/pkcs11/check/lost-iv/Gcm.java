import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemoryLayout;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.SymbolLookup;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.Provider;
import java.security.Security;
import java.util.Arrays;
import java.util.Collections;
import javax.crypto.Cipher;
import javax.crypto.KeyGenerator;
import javax.crypto.SecretKey;
import javax.crypto.spec.GCMParameterSpec;
import sun.security.pkcs11.wrapper.CK_ATTRIBUTE;
import sun.security.pkcs11.wrapper.CK_GCM_PARAMS;
import sun.security.pkcs11.wrapper.CK_MECHANISM;
import sun.security.pkcs11.wrapper.PKCS11;
import sun.security.pkcs11.wrapper.PKCS11Constants;
import sun.security.pkcs11.wrapper.PKCS11Exception;

/** Uses AES-GCM in the way that its argument names, and prints what became of the result. */
public class Gcm implements PKCS11Constants {
  static final String MODULE = System.getenv("MODULE");
  static final int C_ENCRYPT_INIT = 30;
  static final Arena ARENA = Arena.global();

  public static void main(String[] arguments) throws Throwable {
    try {
      System.out.println(run(arguments[0]));
    } catch (GeneralSecurityException | PKCS11Exception error) {
      Throwable cause = error.getCause() == null ? error : error.getCause();
      System.out.println("refused: " + cause.getMessage());
    }
  }

  static String run(String way) throws Throwable {
    if (way.equals("jce")) {
      Class<?> type = Class.forName("com.amazonaws.cloudhsm.jce.provider.CloudHsmProvider");
      return encrypt((Provider) type.getConstructor().newInstance(), new byte[12]);
    }
    String uses = "attributes(*, CKO_SECRET_KEY, *) = { CKA_ENCRYPT = true CKA_DECRYPT = true }";
    String configuration = "--name=Test\nslotListIndex=0\nlibrary=" + MODULE + "\n" + uses;
    Provider provider = Security.getProvider("SunPKCS11").configure(configuration);
    KeyStore.getInstance("PKCS11", provider).load(null, System.getenv("PIN").toCharArray());
    return switch (way) {
      case "zeros" -> encrypt(provider, new byte[12]);
      case "own-iv" -> encrypt(provider, "twelve bytes".getBytes());
      case "wrap" -> new Session().wrap();
      case "foreign" -> new Session().encryptThroughForeignCall();
      default -> throw new IllegalArgumentException(way);
    };
  }

  static String encrypt(Provider provider, byte[] iv) throws GeneralSecurityException {
    KeyGenerator generator = KeyGenerator.getInstance("AES", provider);
    generator.init(256);
    SecretKey key = generator.generateKey();
    Cipher cipher = Cipher.getInstance("AES/GCM/NoPadding", provider);
    cipher.init(Cipher.ENCRYPT_MODE, key, new GCMParameterSpec(128, iv));
    byte[] encrypted = cipher.doFinal(new byte[5]);
    cipher.init(Cipher.DECRYPT_MODE, key, new GCMParameterSpec(128, cipher.getIV()));
    try {
      cipher.doFinal(encrypted);
      return "decrypted";
    } catch (GeneralSecurityException error) {
      return "lost";
    }
  }

  /** Calls a function of the module whose arguments are all words. */
  static void call(MemorySegment function, Object... words) throws Throwable {
    var layouts = Collections.nCopies(words.length, JAVA_LONG).toArray(MemoryLayout[]::new);
    var handle =
        Linker.nativeLinker().downcallHandle(function, FunctionDescriptor.of(JAVA_LONG, layouts));
    long rv = (long) handle.invokeWithArguments(words);
    if (rv != 0) throw new PKCS11Exception(rv, null);
  }

  static MemorySegment findFunction(int position) throws Throwable {
    MemorySegment list = ARENA.allocate(ADDRESS);
    var library = SymbolLookup.libraryLookup(MODULE, ARENA);
    call(library.findOrThrow("C_GetFunctionList"), list.address());
    return list.get(ADDRESS, 0).reinterpret(8L * (position + 1)).getAtIndex(ADDRESS, position);
  }

  /** A session of SunPKCS11's wrapper, which other libraries use too, with a key. */
  static class Session {
    final PKCS11 wrapper = PKCS11.getInstance(MODULE, "C_GetFunctionList", null, true);
    final long handle;
    final long key;

    Session() throws Exception {
      long slot = wrapper.C_GetSlotList(true)[0];
      handle = wrapper.C_OpenSession(slot, CKF_SERIAL_SESSION | CKF_RW_SESSION, null, null);
      CK_ATTRIBUTE[] template = {
        new CK_ATTRIBUTE(CKA_VALUE_LEN, 32L),
        new CK_ATTRIBUTE(CKA_ENCRYPT, true),
        new CK_ATTRIBUTE(CKA_DECRYPT, true),
        new CK_ATTRIBUTE(CKA_WRAP, true),
        new CK_ATTRIBUTE(CKA_EXTRACTABLE, true),
      };
      key = wrapper.C_GenerateKey(handle, new CK_MECHANISM(CKM_AES_KEY_GEN), template);
    }

    static CK_MECHANISM gcm(byte[] iv) {
      return new CK_MECHANISM(CKM_AES_GCM, new CK_GCM_PARAMS(128, iv, null));
    }

    String wrap() throws Exception {
      byte[] iv = new byte[12];
      wrapper.C_WrapKey(handle, gcm(iv), key, key);
      return Arrays.equals(iv, new byte[12]) ? "lost" : "wrapped";
    }

    /** Only the Init bypasses SunPKCS11, and reads the IV back. */
    String encryptThroughForeignCall() throws Throwable {
      MemorySegment iv = ARENA.allocate(12);
      MemorySegment parameter = ARENA.allocateFrom(JAVA_LONG, iv.address(), 12, 96, 0, 0, 128);
      MemorySegment mechanism =
          ARENA.allocateFrom(JAVA_LONG, CKM_AES_GCM, parameter.address(), parameter.byteSize());
      call(findFunction(C_ENCRYPT_INIT), handle, mechanism.address(), key);
      byte[] encrypted = new byte[21];
      wrapper.C_Encrypt(handle, 0, new byte[5], 0, 5, 0, encrypted, 0, 21);
      wrapper.C_GCMDecryptInitWithRetry(handle, gcm(iv.toArray(JAVA_BYTE)), key, true);
      wrapper.C_Decrypt(handle, 0, encrypted, 0, 21, 0, new byte[21], 0, 21);
      return "decrypted";
    }
  }
}
