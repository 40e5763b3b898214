import Platform

extension String {
    /// A command's notes without the one on NUMA, which depends on the machine and its container.
    public var withoutNoteOnNUMA: String { NUMA.notice.map { replacing("note: \($0)\n", with: "") } ?? self }
}
