// Shortens long names of algorithms in a table. Any thread may use it.

/// The settings that all algorithms of a table have. If a name is long, they stand below the table instead of in each line.
struct SharedSettings {
    /// Such as `participants=0.1`, in the order of the first name.
    let settings: [Substring]
    /// Longer names leave room for hardly any figure.
    private static let longestName = 40

    init(of names: [String]) {
        let lists = names.map { Self.parts(of: $0).own }
        let isLong = Set(names).count > 1 && names.contains { $0.count > Self.longestName }
        settings = isLong ? lists[0].filter { setting in lists.allSatisfy { $0.contains(setting) } } : []
    }

    func removed(from name: String) -> String {
        if settings.isEmpty { return name }
        let (algorithm, own, rest) = Self.parts(of: name)
        let left = own.filter { !settings.contains($0) } + rest
        return algorithm + (left.isEmpty ? "" : ":") + left.joined(separator: ",")
    }

    /// `rest` begins with a value that has settings of its own, such as a codec.
    private static func parts(of name: String) -> (algorithm: String, own: [Substring], rest: [Substring]) {
        let algorithm = name.prefix { $0 != ":" }
        let all = name.dropFirst(algorithm.count + 1).split(separator: ",")
        let own = all.prefix { !$0.contains(":") }
        return (String(algorithm), Array(own), Array(all.dropFirst(own.count)))
    }
}
