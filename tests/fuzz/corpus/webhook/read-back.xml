<?xml version="1.0"?><active xmlns:a="urn:x" a:kind="pool"><!-- now --><![CDATA[standby]]>&#45;b<note>R&amp;D</note></active>
