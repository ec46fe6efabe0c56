import java.io.File;
import java.net.URL;
import java.net.URLClassLoader;
import java.security.Provider;
import java.security.Security;
import javax.crypto.Cipher;
import javax.crypto.KeyGenerator;

/** Loads the provider by reflection from the jar in the first argument, as Besu does. */
public final class OtherLoader {
  private OtherLoader() {}

  public static void main(String[] args) throws Exception {
    ClassLoader loader = new URLClassLoader(new URL[] {new File(args[0]).toURI().toURL()});
    Class<?> type = loader.loadClass("com.amazonaws.cloudhsm.jce.provider.CloudHsmProvider");
    Security.addProvider((Provider) type.getDeclaredConstructor().newInstance());
    // with no provider named, Java must choose it by the key
    Cipher cipher = Cipher.getInstance("AES/GCM/NoPadding");
    cipher.init(Cipher.ENCRYPT_MODE, KeyGenerator.getInstance("AES", "CloudHSM").generateKey());
    System.out.println(cipher.getProvider().getName() + " " + cipher.doFinal().length);
  }
}
