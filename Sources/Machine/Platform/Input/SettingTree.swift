// Defines the parsed form of a part, which is a component with settings, such as
// `diloco:outer=adamw:beta2=0.95,period=4`.

/// A name with settings, whose values may themselves be parts. The parser and the printer are in
/// `SettingTree+Text.swift`.
package struct SettingTree: Sendable, Equatable {
    package struct Entry: Sendable, Equatable {
        package var key: String
        /// Nil if the text did not have the form `key=value`. `key` then holds the whole text, and `NamedSettings`
        /// refuses it.
        package var value: SettingValue?

        package init(_ key: String, _ value: SettingValue?) {
            self.key = key
            self.value = value
        }
    }

    package var name: String
    /// The settings, in the order in which they were written.
    package var entries: [Entry]
    /// The parts that are joined to this one by plus signs, as in `a+b`. Their own `joined` is always empty.
    package var joined: [SettingTree] = []
    /// The syntax for printing the tree. It does not affect equality.
    let syntax: SettingSyntax
    /// The cache for the files that the settings name.
    package let files = InputFiles.current ?? InputFiles()

    package init(_ name: String, _ entries: [Entry] = [], syntax: SettingSyntax = .plain) {
        self.name = name
        self.entries = entries
        self.syntax = syntax
    }

    package static func == (a: Self, b: Self) -> Bool {
        a.name == b.name && a.entries == b.entries && a.joined == b.joined
    }

    /// The value of a setting. Assigning to a new key appends it, and assigning nil removes it.
    package subscript(key: String) -> SettingValue? {
        get { entries.first { $0.key == key }?.value }
        set {
            let replacement: [Entry] = newValue.map { [Entry(key, $0)] } ?? []
            if let index = entries.firstIndex(where: { $0.key == key }) {
                entries.replaceSubrange(index...index, with: replacement)
            } else {
                entries += replacement
            }
        }
    }

    package func filter(_ isKept: (Entry) -> Bool) -> SettingTree {
        var tree = self
        tree.entries = entries.filter(isKept)
        return tree
    }

    /// The paths of all files that the settings name, including those of nested and joined parts.
    package var paths: [String] { entries.flatMap { $0.value?.paths ?? [] } + joined.flatMap(\.paths) }
}

/// The value of one setting.
package indirect enum SettingValue: Sendable, Equatable {
    /// A finite number, and how it was written.
    case number(Double, spelled: String)
    case text(String)
    /// At least two numbers or texts between colons, such as `constant:8`.
    case words([SettingValue])
    /// A file, such as `trace:delays.txt`. `marker` is the text before the path.
    case file(marker: String, path: String)
    /// A nested part with settings. A part without settings is stored as `text`.
    case part(SettingTree)

    package init(_ tree: SettingTree) {
        self = tree.entries.isEmpty && tree.joined.isEmpty ? .text(tree.name) : .part(tree)
    }

    /// The value as a part. If it was first parsed as plain text, it is parsed again.
    package var tree: SettingTree { if case .part(let tree) = self { tree } else { SettingTree(parsing: text) } }
    package var number: Double? { if case .number(let value, _) = self { value } else { nil } }

    package var paths: [String] {
        switch self {
        case .file(_, let path): [path]
        case .part(let tree): tree.paths
        case .number, .text, .words: []
        }
    }
}

/// What the parser must know about a kind of part, such as codecs.
package struct SettingSyntax: Sendable {
    /// What a plus sign means.
    package enum Plus: Sendable { case isText, joinsParts, separatesSettings }

    package static let plain = SettingSyntax()

    let plus: Plus
    /// The keys that each part accepts, by the part's name. They tell the parser where a nested part without brackets
    /// ends: the following settings belong to that part as long as it accepts their keys.
    package let keys: [String: [String]]
    /// The keys whose values are nested parts, each with the syntax of that part.
    package let parts: [String: SettingSyntax]

    package init(plus: Plus = .isText, keys: [String: [String]] = [:], parts: [String: SettingSyntax] = [:]) {
        self.plus = plus
        self.keys = keys
        self.parts = parts
    }
}
