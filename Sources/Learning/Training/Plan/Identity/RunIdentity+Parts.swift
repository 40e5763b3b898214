// Converts settings and numbers to a canonical form, so that different spellings give the same identity.

internal import Compression
internal import DataRows
internal import Glibc
package import Measurement
internal import Platform

extension RunIdentity {
    /// The placeholder for a file name. The file's checksum is stored under the key `files`.
    static let file = "FILE"

    /// Formats a number with 13 significant digits, so that rounding errors from units, as in `1000us`, make no
    /// difference.
    package static func number(_ value: Double) -> String {
        let scale = pow(10, 12 - floor(log10(abs(value))))
        // The scale is not normal for 0, infinity, NaN and tiny numbers, which stay as they are.
        let rounded = scale.isNormal ? (value * scale).rounded() / scale : value
        return Int(exactly: rounded).map { "\($0)" } ?? "\(rounded)"
    }

    package static func checksum(of values: [some BitwiseCopyable]) -> String {
        String(unsafe values.withUnsafeBytes { unsafe Checksum.of($0) }, radix: 16)
    }

    /// The checksum of a file; nil if it cannot be read. The code that needs the file reports that error.
    package static func checksum(ofFile path: String) -> String? {
        (try? InputFiles.contents(of: path, expected: "")).map { checksum(of: $0.bytes) }
    }

    mutating func addFile(checksum: String?) {
        if let checksum { self[Self.files] = self[Self.files].map { $0 + "," + checksum } ?? checksum }
    }
}

extension Algorithm {
    /// The algorithm's value in an identity, with the checksums of the files that its settings name.
    func canonicalValue(among kinds: [OptimizerKind]) -> DeclaredSetting.Value {
        let paths = tree.entries.sorted { $0.key < $1.key }.flatMap { $0.value?.paths ?? [] }
        // `serve` reads through the cache of input files, so that no file is read twice.
        let checksums = paths.compactMap { path in tree.files.serve { RunIdentity.checksum(ofFile: path) } }
        return DeclaredSetting.Value(text: identity(among: kinds).description, checksums: checksums)
    }

    func identity(among kinds: [OptimizerKind]) -> SettingTree {
        // Include the defaults of a host program's algorithm, because they can change from one job to the next.
        if let hosted { return hosted.completed(tree).identity { _ in [] } }
        // The defaults depend on the outer optimizer. So if the outer optimizer is not the standard one, the identity
        // keeps all settings, even those that equal their usual defaults.
        let values = values
        let hasOwnOuterStep = facts.settings.contains {
            (Self.outerOptimizerKeys + ["outer-step"]).contains($0.key) && values[$0.key] != $0.standard
        }
        return settled(among: kinds).identity { _ in hasOwnOuterStep ? [] : facts.settings }
    }
}

extension SettingTree {
    /// The canonical form of the tree: settings are sorted, numbers are normalised and paths are replaced. A setting is
    /// dropped if it has the default that `known` lists for the tree's name.
    func identity(_ known: (_ name: String) -> [SettingFacts]) -> SettingTree {
        let defaults = known(name).map { setting in
            Entry(setting.key, setting.standard.map { SettingValue(parsing: $0).identity })
        }
        var tree = self
        tree.entries = entries.map { Entry($0.key, $0.value?.identity) }.filter { !defaults.contains($0) }
            .sorted { $0.description < $1.description }
        tree.joined = joined.map { $0.identity(known) }
        return tree
    }

    var identityOfCodec: SettingTree { identity { name in CodecFacts.all.first { $0.name == name }?.settings ?? [] } }
}

extension SettingValue {
    /// The canonical form of the value. An integer keeps all its digits.
    var identity: SettingValue {
        switch self {
        case .number(let value, let spelled):
            SettingValue(parsing: Int(spelled).map { "\($0)" } ?? RunIdentity.number(value))
        case .text: self
        case .words(let words): .words(words.map(\.identity))
        case .file(let marker, _): .file(marker: SettingTree(parsing: marker).name + ":", path: RunIdentity.file)
        case .part(let tree): .part(tree.identity { _ in [] })
        }
    }
}
