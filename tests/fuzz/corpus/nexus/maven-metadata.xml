<metadata>
  <versioning>
    <release>0.9</release>
    <versions>
      <version>0.9</version>
    </versions>
  </versioning>
</metadata>
