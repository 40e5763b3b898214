// Shortens long names of algorithms in a table.

internal import Platform

/// The settings that all algorithms of a table share. If a name is long, they are printed once below the table instead
/// of in each line.
struct SharedSettings {
    /// The shared settings, such as `participants=0.1`, in the order of the first name.
    let settings: [SettingTree.Entry]
    /// Names longer than this are shortened, because they would leave little room for the other columns.
    private static let longestName = 40

    init(of names: [String]) {
        let lists = names.map { SettingTree(parsing: $0).entries.prefix(while: Self.isMovable) }
        let isLong = Set(names).count > 1 && names.contains { $0.count > Self.longestName }
        settings = isLong ? lists[0].filter { setting in lists.allSatisfy { $0.contains(setting) } } : []
    }

    /// The name without the shared settings.
    func removed(from name: String) -> String {
        if settings.isEmpty { return name }
        var tree = SettingTree(parsing: name)
        tree.entries =
            tree.entries.prefix(while: Self.isMovable).filter { !settings.contains($0) }
            + tree.entries.drop(while: Self.isMovable)
        return tree.description
    }

    /// Whether the entry can be moved without its neighbours. It cannot if its value has nested settings, such as
    /// `qsgd:levels=4`, because the following entries may belong to that value.
    private static func isMovable(_ entry: SettingTree.Entry) -> Bool {
        if case .words = entry.value { false } else { true }
    }
}
