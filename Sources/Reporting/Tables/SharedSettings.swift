// Shortens long names of algorithms in a table. Any thread may use it.

internal import Platform

/// The settings that all algorithms of a table have. If a name is long, they stand below the table instead of in each line.
struct SharedSettings {
    /// Such as `participants=0.1`, in the order of the first name.
    let settings: [SettingTree.Entry]
    /// Longer names leave room for hardly any figure.
    private static let longestName = 40

    init(of names: [String]) {
        let lists = names.map { SettingTree(parsing: $0).entries.prefix(while: Self.isOwn) }
        let isLong = Set(names).count > 1 && names.contains { $0.count > Self.longestName }
        settings = isLong ? lists[0].filter { setting in lists.allSatisfy { $0.contains(setting) } } : []
    }

    func removed(from name: String) -> String {
        if settings.isEmpty { return name }
        var tree = SettingTree(parsing: name)
        tree.entries =
            tree.entries.prefix(while: Self.isOwn).filter { !settings.contains($0) }
            + tree.entries.drop(while: Self.isOwn)
        return tree.description
    }

    /// False for a value such as `qsgd:levels=4`, to which the following settings may belong.
    private static func isOwn(_ entry: SettingTree.Entry) -> Bool {
        if case .words = entry.value { false } else { true }
    }
}
