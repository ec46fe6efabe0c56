<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>example</groupId>
  <artifactId>letters</artifactId>
  <version>1</version>

  <properties>
    <maven.compiler.release>25</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <keyspan.version>0.19.0</keyspan.version>
    <keyspan.platform>linux-x64-glibc</keyspan.platform>
  </properties>

  <repositories>
    <repository>
      <id>keyspan</id>
      <!-- a parent POM needs another address: see docs/guides/test-kits.md -->
      <url>file://${project.basedir}/keyspan-maven</url>
    </repository>
  </repositories>

  <dependencyManagement>
    <dependencies>
      <dependency>
        <groupId>software.amazon.awssdk</groupId>
        <artifactId>bom</artifactId>
        <version>2.61.10</version>
        <type>pom</type>
        <scope>import</scope>
      </dependency>
    </dependencies>
  </dependencyManagement>

  <dependencies>
    <dependency>
      <groupId>software.amazon.awssdk</groupId>
      <artifactId>kms</artifactId>
    </dependency>
    <dependency>
      <groupId>software.amazon.awssdk</groupId>
      <artifactId>s3</artifactId>
    </dependency>
    <dependency>
      <groupId>com.amazonaws</groupId>
      <artifactId>aws-encryption-sdk-java</artifactId>
      <version>3.0.2</version>
    </dependency>
    <dependency>
      <groupId>software.amazon.cryptography</groupId>
      <artifactId>aws-cryptographic-material-providers</artifactId>
      <version>1.11.0</version>
    </dependency>

    <dependency>
      <groupId>org.junit.jupiter</groupId>
      <artifactId>junit-jupiter</artifactId>
      <version>6.1.3</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>keyspan</groupId>
      <artifactId>keyspan-junit</artifactId>
      <version>${keyspan.version}</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>keyspan</groupId>
      <artifactId>keyspan-runtime</artifactId>
      <version>${keyspan.version}</version>
      <classifier>${keyspan.platform}</classifier>
      <scope>test</scope>
    </dependency>
    <!-- in production, AWS's jar takes its place -->
    <dependency>
      <groupId>keyspan</groupId>
      <artifactId>keyspan-jce</artifactId>
      <version>${keyspan.version}</version>
      <scope>provided</scope>
    </dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin>
        <artifactId>maven-resources-plugin</artifactId>
        <version>3.5.0</version>
      </plugin>
      <plugin>
        <artifactId>maven-compiler-plugin</artifactId>
        <version>3.16.0</version>
      </plugin>
      <plugin>
        <artifactId>maven-surefire-plugin</artifactId>
        <version>3.7.0</version>
      </plugin>
    </plugins>
  </build>
</project>
