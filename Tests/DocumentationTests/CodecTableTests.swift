import Compression
import Platform
import Testing

/// The table in the article shows the facts of the codecs.
@Suite struct CodecTableTests {
    @Test func `the table of codecs is that of their facts`() throws {
        let codecs = CodecFacts.all.flatMap { facts in
            facts.forms.map { form -> [String] in
                [
                    form.settings.isEmpty ? "`\(facts.name)`" : "`\(facts.name):\(form.settings)`",
                    (form.hasFixedSize ? "" : "varies: ") + bytes(form), form.isUnbiased ? "yes" : "no",
                    form.alpha ?? "none",
                ]
            }
        }
        try GeneratedTable(
            article: "Codecs", name: "codecs",
            header: ["codec", "bytes after the header", "unbiased", "alpha at most"], rows: codecs
        ).check()
    }

    private func bytes(_ form: CodecFacts.Form) -> String {
        guard let bucket = form.bucketBytes else { return form.bytes }
        return form.bytes == "0" ? "per bucket \(bucket)" : "\(form.bytes), and per bucket \(bucket)"
    }
}
