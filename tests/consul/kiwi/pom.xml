<!-- The libraries of Tour.java. test_kiwi.py copies them into its folder. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>witan</groupId>
  <artifactId>kiwi-tour</artifactId>
  <version>1</version>
  <dependencies>
    <dependency>
      <groupId>org.kiwiproject</groupId>
      <artifactId>consul-client</artifactId>
      <version>1.12.1</version>
    </dependency>
  </dependencies>
</project>
