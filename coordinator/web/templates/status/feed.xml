<?xml version="1.0" encoding="utf-8"?>
<feed xmlns="http://www.w3.org/2005/Atom" xml:lang="{{ lang }}">
<id>{{ id }}</id>
<title>{{ title }}</title>
<updated>{{ updated }}</updated>
<author><name>{{ title }}</name></author>
<link href="{{ url }}"/>
<link rel="self" type="application/atom+xml" href="{{ own }}"/>
{% for item in items %}<entry>
<id>{{ item.id }}</id>
<title>{{ item.title }}</title>
<published>{{ item.at.to_rfc3339() }}</published>
<updated>{{ item.updated.to_rfc3339() }}</updated>
<link href="{% if let Some(link) = item.link %}{{ link }}{% else %}{{ url }}{% endif %}"/>
<content type="{{ item.content_type }}">{{ item.text }}</content>
</entry>
{% endfor %}</feed>
