// `relaxed codecs` lists the codecs, and encodes numbers or files with one of them. Runs on the main thread.

import ArgumentParser
import CommandOptions
import Compression
import Platform

struct CodecsCommand: VerbCommand {
    static let verb = Verb.codecs
    static let configuration = described(
        "List the codecs, show one with its settings, or encode numbers or files with it.", usage: "[NAME]",
        "CODEC \(Options.tools.encode) NUMBERS", "CODEC \(Options.tools.encodeFile) FILE \(Options.output.out) FILE",
        "\(Options.tools.decodeFile) FILE \(Options.output.out) FILE")

    @Argument(help: .init("A codec, such as quantize.", valueName: "name")) var name: String?
    @OptionGroup var arguments: VerbArguments<Self>

    func run() throws {
        let tools = Options.tools
        if let out = given.out, let path = given.encodeFile ?? given.decodeFile {
            let output = try OutputPlan(given, inputs: [path])
            let file = try convert(path, to: out)
            output.show(file.text)
            let encodingSeed: UInt64? = given.encodeFile == nil ? nil : given.seed ?? 1
            return try output.writeJSON(file, console.environment(seed: encodingSeed))
        }
        if let option = [Options.output.out.facts, Options.sweep.tensors.facts].first(where: given.has) {
            throw InputError(at: "\(option)", "needs \(tools.encodeFile) or \(tools.decodeFile)")
        }
        if let numbers = given.encode {
            let codec = try codecName(for: tools.encode)
            let output = try OutputPlan(given)
            let example = try EncodedExample(numbers, codec: codec, seed: given.seed ?? 1)
            output.show(example.text)
            return try output.writeJSON(example)
        }
        guard given.seed == nil else {
            throw InputError(at: "\(Options.run.seed)", "needs \(tools.encode) or \(tools.encodeFile)")
        }
        try CatalogueEntry.show(CodecFacts.all.map(CatalogueEntry.init), named: name, at: "relaxed codecs", given)
    }

    /// Runs `--encode-file` or `--decode-file`.
    private func convert(_ path: String, to out: String) throws -> EncodedFile {
        if given.encodeFile != nil {
            let codec = try CodecConfiguration(
                parsing: codecName(for: Options.tools.encodeFile), option: "relaxed codecs")
            return try EncodedFile(encoding: path, with: codec, to: out, given)
        }
        guard name == nil else {
            throw InputError(at: "\(Options.tools.decodeFile)", "takes no codec, because the file names its own")
        }
        return try EncodedFile(decoding: path, to: out, given)
    }

    /// The name of the codec on the command line. Throws if none was given, with an error that says that `option` needs
    /// one.
    private func codecName(for option: DeclaredOption<String>) throws(InputError) -> String {
        if let name { return name }
        throw InputError(at: "\(option)", "needs a codec, as in `relaxed codecs quantize:bits=2`")
    }
}
