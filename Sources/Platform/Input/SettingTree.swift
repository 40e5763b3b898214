// Defines a part with its settings, such as `diloco:outer=adamw:beta2=0.95,period=4`. Any thread may use these plain values.

/// A name, and typed values that may be parts themselves. `SettingTree+Text.swift` reads and writes it.
package struct SettingTree: Sendable, Equatable {
    package struct Entry: Sendable, Equatable {
        package var key: String
        /// Nil for text that is no `key=value`, which `NamedSettings` refuses. The key is then all of that text.
        package var value: SettingValue?

        package init(_ key: String, _ value: SettingValue?) { (self.key, self.value) = (key, value) }
    }

    package var name: String
    /// In the order in which they were written.
    package var entries: [Entry]
    /// The parts that follow this one, each after a plus sign. They have no followers of their own.
    package var joined: [SettingTree] = []
    /// It decides only how the tree is written.
    let syntax: SettingSyntax
    /// What the files of the settings contain.
    package let files = InputFiles.current ?? InputFiles()

    package init(_ name: String, _ entries: [Entry] = [], syntax: SettingSyntax = .plain) {
        self.name = name
        self.entries = entries
        self.syntax = syntax
    }

    package static func == (a: Self, b: Self) -> Bool {
        a.name == b.name && a.entries == b.entries && a.joined == b.joined
    }

    /// A new key goes to the end.
    package subscript(key: String) -> SettingValue? {
        get { entries.first { $0.key == key }?.value }
        set {
            let place = entries.firstIndex { $0.key == key }.map { $0..<$0 + 1 } ?? entries.count..<entries.count
            entries.replaceSubrange(place, with: newValue.map { [Entry(key, $0)] } ?? [])
        }
    }

    package func filter(_ isKept: (Entry) -> Bool) -> SettingTree {
        var tree = self
        tree.entries = entries.filter(isKept)
        return tree
    }

    /// The paths of all files that it names.
    package var paths: [String] { entries.flatMap { $0.value?.paths ?? [] } + joined.flatMap(\.paths) }
}

/// The value of one setting.
package indirect enum SettingValue: Sendable, Equatable {
    /// A finite number, and how it was written.
    case number(Double, spelled: String)
    case text(String)
    /// At least two numbers or texts between colons, such as `constant:8`.
    case words([SettingValue])
    /// Such as `trace:delays.txt`. `marker` is all before the path.
    case file(marker: String, path: String)
    /// A part with settings. One without any is a text.
    case part(SettingTree)

    package init(_ tree: SettingTree) {
        self = tree.entries.isEmpty && tree.joined.isEmpty ? .text(tree.name) : .part(tree)
    }

    /// The value as a part, also if its owner was read without knowing that it is one.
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
    package enum Plus: Sendable { case isText, joinsParts, separatesSettings }

    package static let plain = SettingSyntax()

    let plus: Plus
    /// The keys of each part, by its name. Within another part, it takes the following settings that have these keys.
    package let keys: [String: [String]]
    /// The settings whose values are parts.
    package let parts: [String: SettingSyntax]

    package init(plus: Plus = .isText, keys: [String: [String]] = [:], parts: [String: SettingSyntax] = [:]) {
        self.plus = plus
        self.keys = keys
        self.parts = parts
    }
}
