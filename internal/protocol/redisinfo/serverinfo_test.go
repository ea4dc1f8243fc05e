package redisinfo

import "testing"

func TestAServerIsShownWithItsOwnVersion(t *testing.T) {
	t.Parallel()
	for info, want := range map[string]string{
		"redis_version:8.6.3\r\n":                          "8.6.3",
		"redis_version:7.2.4\r\nvalkey_version:9.1.2\r\n":  "Valkey 9.1.2",
		"redict_version:7.3.6\r\nredis_version:7.2.4\r\n":  "Redict 7.3.6",
		"garnet_version:1.0.50\r\nredis_version:7.2.5\r\n": "Garnet 1.0.50",
	} {
		if got := ParseServerInfo(info, nil).Version; got != want {
			t.Errorf("%q: got %q, want %q", info, got, want)
		}
	}
}

func TestAPrimaryWithoutARunIDIsIdentifiedByItsDataset(t *testing.T) {
	t.Parallel()
	for role, want := range map[string]string{"master": "abc", "slave": ""} {
		if got := ParseServerInfo("role:"+role+"\r\nmaster_replid:abc\r\n", nil).RunID; got != want {
			t.Errorf("%s: got %q, want %q", role, got, want)
		}
	}
}

func TestOnlyAnEarlyRedisIgnoresMinReplicas(t *testing.T) {
	t.Parallel()
	for version, want := range map[string]bool{
		"6.0.16": true, "6.2.6": true, "6.0.17": false, "6.2.7": false, "6.2.16": false, "7.0.0": false,
	} {
		if got := IgnoresMinReplicas(ServerInfo{Version: version, MinReplicas: 1}); got != want {
			t.Errorf("%s: got %v, want %v", version, got, want)
		}
	}
}
